/** Certificate chains as a company's CA makes them, with the `openssl` program. */
import { execFileSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';

export interface Issued {
  /** The path of its files, without `.crt` or `.key`. */
  readonly stem: string;
  readonly cert: string;
  readonly key: string;
}

interface Terms {
  /** Default: the certificate signs itself. */
  readonly by?: Issued;
  readonly days?: number;
  /** Extended key usages; '' for no such extension. */
  readonly usages?: string;
  /** Subject alternative names, such as `DNS:a,URI:b`. */
  readonly names?: string;
}

export class OpenSsl {
  private count = 0;

  constructor(private readonly directory: string) {}

  authority(name: string, terms: Terms = {}): Issued {
    return this.issue(name, true, terms);
  }

  node(terms: Terms): Issued {
    const names = 'IP:127.0.0.1,URI:urn:holdfast:node:1';
    return this.issue('node', false, { names, usages: 'serverAuth,clientAuth', ...terms });
  }

  client(name: string, terms: Terms): Issued {
    return this.issue(name, false, { usages: 'clientAuth', ...terms });
  }

  /** A revocation list in PEM. */
  revocations(by: Issued, revoked: readonly Issued[]): string {
    const stem = path.join(this.directory, `list-${++this.count}`);
    writeFileSync(`${stem}.db`, '');
    writeFileSync(
      `${stem}.cnf`,
      `[own]\ndatabase=${stem}.db\ndefault_md=sha256\nunique_subject=no\n`,
    );
    const ca = ['ca', '-config', `${stem}.cnf`, '-name', 'own', '-cert', `${by.stem}.crt`];
    const run = (...words: string[]): string =>
      execFileSync('openssl', [...ca, '-keyfile', `${by.stem}.key`, ...words], {
        stdio: 'pipe',
        encoding: 'utf8',
      });
    for (const each of revoked) run('-revoke', `${each.stem}.crt`, '-crl_reason', 'keyCompromise');
    return run('-gencrl', '-crldays', '30');
  }

  private issue(name: string, isCa: boolean, { by, days = 365, usages, names }: Terms): Issued {
    const stem = path.join(this.directory, `issued-${++this.count}`);
    const words = [
      ...'req -x509 -config /dev/null -nodes -newkey ec -pkeyopt ec_paramgen_curve:P-256'.split(
        ' ',
      ),
      ...[
        '-subj',
        name === '' ? '/O=test' : `/CN=${name}`,
        '-days',
        `${days}`,
        '-out',
        `${stem}.crt`,
      ],
      ...['-keyout', `${stem}.key`, '-addext', `basicConstraints=critical,CA:${isCa}`],
      ...(by ? ['-CA', `${by.stem}.crt`, '-CAkey', `${by.stem}.key`] : []),
      ...(usages ? ['-addext', `extendedKeyUsage=${usages}`] : []),
      ...(names ? ['-addext', `subjectAltName=${names}`] : []),
    ];
    execFileSync('openssl', words, { stdio: 'pipe' });
    const read = (ending: string): string => readFileSync(`${stem}.${ending}`, 'utf8');
    return { stem, cert: read('crt'), key: read('key') };
  }
}
