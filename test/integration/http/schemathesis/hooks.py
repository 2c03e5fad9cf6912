"""Hooks for Schemathesis. They bound waits and streams, and supply ids that cannot be guessed."""

import itertools
import os
import uuid
from collections import defaultdict

import requests
import schemathesis
import urllib3

URL = os.environ["HOLDFAST_URL"]
WAIT_MS_MAX = 20
DEADLINE_MS_MAX = 200
STREAM_SECONDS = 0.02
DEADLINE = "holdfast-deadline-ms"
SECRET = "holdfast-session-secret"

turns = defaultdict(itertools.count)
build_response = requests.adapters.HTTPAdapter.build_response


def build_bounded_response(adapter, request, raw):
    """An event stream never ends, so its body is whatever arrives before the first silence."""
    response = build_response(adapter, request, raw)
    if response.headers.get("Content-Type", "").startswith("text/event-stream"):
        raw.connection.sock.settimeout(STREAM_SECONDS)
        chunks = []
        try:
            chunks.extend(itertools.islice(raw.stream(), 100))
        except urllib3.exceptions.ReadTimeoutError:
            pass
        raw.close()
        response._content, response._content_consumed = b"".join(chunks), True
    return response


requests.adapters.HTTPAdapter.build_response = build_bounded_response


def post(path, **body):
    """Returns no fields if the node refuses, as it may after a generated change of its settings."""
    response = requests.post(f"{URL}{path}", json=body, timeout=60)
    return response.json() if response.ok else {}


def real_values(route):
    """Takes a lock and opens a session, and returns what a request needs to refer to them."""
    name, request_id = uuid.uuid4().hex, uuid.uuid4().hex
    if route in ("proclaim", "resign", "election"):
        lease = post(f"/v1/elections/{name}/campaign", value="a", request_id=request_id)
    else:
        lease = post(f"/v1/locks/{name}/acquire", request_id=request_id)
    session = post("/v1/sessions")
    return {
        "name": uuid.uuid4().hex if route in ("acquire", "campaign") else name,
        "request_id": request_id,
        "request_ids": [request_id],
        "lease_id": lease.get("lease_id"),
        "fencing_token": lease.get("fencing_token"),
        "session_id": session.get("session_id"),
        "secret": session.get("secret"),
        SECRET: session.get("secret"),
    }


def bound(values, key, most):
    """Lowers a valid wait. An invalid one stays, because the node must refuse it."""
    value = values.get(key) if isinstance(values, dict) else None
    if isinstance(value, str) and value.isascii() and value.isdigit() and int(value) > most:
        values[key] = str(most)
    elif isinstance(value, (int, float)) and value > most:
        values[key] = most


def use_real_values(case, route):
    real = real_values(route)
    for values in (case.path_parameters, case.headers, case.body):
        for key, value in real.items():
            is_new_id = key == "request_id" and values is case.body
            if hasattr(values, "keys") and key in values and value and not is_new_id:
                values[key] = value


def use_real_items(case):
    """Gives the items of a batch free locks and live leases."""
    items = case.body.get("requests") if isinstance(case.body, dict) else None
    for item in items[:3] if isinstance(items, list) else []:
        if not isinstance(item, dict):
            continue
        for kind, key in (("acquire", "name"), ("release", "lease_id")):
            members = item.get(kind)
            if isinstance(members, dict) and isinstance(members.get(key), str):
                members[key] = real_values(kind)[key] or members[key]


def drop_optional(case):
    """Leaves what the document requires, so that one odd option does not get it refused."""
    definition = case.operation.definition.raw
    for parameter in definition["parameters"]:
        if not parameter["required"] and parameter["name"] != DEADLINE:
            values = case.headers if parameter["in"] == "header" else case.query
            values.pop(parameter["name"], None)
    if isinstance(case.body, dict) and "requestBody" in definition:
        required = definition["requestBody"]["content"]["application/json"]["schema"]["required"]
        case.body = {key: value for key, value in case.body.items() if key in required}


@schemathesis.hook
def before_call(_context, case, _kwargs):
    route = case.operation.definition.raw["operationId"]
    for values in (case.body, case.query):
        bound(values, "wait_ms", WAIT_MS_MAX)
    # A read of a future revision waits until the deadline.
    if {"revision", "at_least_revision"} & set(case.query):
        case.headers.setdefault(DEADLINE, str(DEADLINE_MS_MAX))
        bound(case.headers, DEADLINE, DEADLINE_MS_MAX)
    if route == "campaign" and isinstance(case.body, dict) and case.body.get("wait_ms") is None:
        case.body["wait_ms"] = WAIT_MS_MAX
    # Of three requests, one stays as generated, and each next one gets further into the node.
    turn = next(turns[route]) % 3
    if turn == 2:
        drop_optional(case)
    if turn >= 1:
        use_real_values(case, route)
        use_real_items(case)


@schemathesis.hook
def after_call(_context, case, response):
    with open(os.environ["HOLDFAST_ANSWERS"], "a", encoding="utf-8") as answers:
        print(case.operation.definition.raw["operationId"], response.status_code, file=answers)


@schemathesis.check
def no_internal_error(_context, response, case):
    """The built-in check would also reject 503 and 504, which are documented refusals."""
    if response.status_code == 500:
        raise AssertionError("The node answered 500")
    is_batch = case.operation.definition.raw["operationId"] == "batch"
    if is_batch and response.status_code == 200 and 500 in response.json()["statuses"]:
        raise AssertionError("The node answered an item with 500")
