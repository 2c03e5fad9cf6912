# A job that logs in with its service account; docs/operations/kubernetes.md has the steps.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: report
  namespace: shop
---
apiVersion: batch/v1
kind: CronJob
metadata:
  name: report
  namespace: shop
spec:
  schedule: "0 3 * * *"
  jobTemplate:
    spec:
      template:
        spec:
          serviceAccountName: report
          automountServiceAccountToken: false
          restartPolicy: Never
          securityContext:
            runAsNonRoot: true
            runAsUser: 1000
            runAsGroup: 1000
            seccompProfile: { type: RuntimeDefault }
          containers:
            - name: report
              # Replace this with the name in your registry.
              image: registry.example.com/holdfast:VERSION
              args:
                - lock
                - jobs/report
                - --auth-token-file=/var/run/secrets/holdfast/token
                - --
                - printenv
                - HOLDFAST_TOKEN
              env:
                - { name: HOLDFAST_ENDPOINTS, value: "holdfast.holdfast.svc:7401" }
                - { name: HOLDFAST_TLS_CA, value: /var/run/secrets/holdfast/ca.crt }
              securityContext:
                allowPrivilegeEscalation: false
                capabilities: { drop: [ALL] }
              volumeMounts:
                - { name: holdfast, mountPath: /var/run/secrets/holdfast, readOnly: true }
          volumes:
            # The kubelet replaces the token before it expires, and the command reads it again.
            - name: holdfast
              projected:
                sources:
                  - serviceAccountToken: { audience: holdfast, expirationSeconds: 600, path: token }
                  - configMap: { name: holdfast-ca }
