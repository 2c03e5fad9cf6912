"""What the failed attempts of a call add up to."""

from ._config import Endpoint
from ._errors import HoldfastError, TLSError, Unauthenticated, Unavailable, is_paced, is_temporary
from ._http import Request
from ._peers import Attempt
from ._retry import Credentials, Failure

Faults = dict[Endpoint, HoldfastError]
"""The last failure of each endpoint in one call."""

_NO_LANE = "it timed out behind this client's other requests"


def reasons_of(faults: Faults) -> str:
    return "; ".join(f"{endpoint}: {fault}" for endpoint, fault in faults.items())


def kind_of(fault: HoldfastError, attempt: Attempt) -> Failure:
    if fault.code == "WRONG_SHARD":
        return "wrong shard"
    if is_paced(fault):
        return "paced"
    if attempt.moves_to:
        return "strayed" if attempt.has_strayed else "cut short"
    return "failed"


def _refusal(faults: Faults) -> HoldfastError | None:
    """Return the error if all nodes that answered refuse the credentials or fail at TLS."""
    answers = [each for each in faults.values() if each.details or isinstance(each, TLSError)]
    is_hopeless = all(isinstance(each, Unauthenticated | TLSError) for each in answers)
    return answers[0] if answers and is_hopeless else None


def credentials_of(request: Request, faults: Faults) -> Credentials:
    """A node that has taken the request without answering may yet accept the credentials."""
    refusal = _refusal(faults)
    all_refuse = all(isinstance(each, Unauthenticated | TLSError) for each in faults.values())
    if all_refuse or (not request.is_in_doubt and refusal is not None):
        return "refused"
    return "refused by some" if isinstance(refusal, Unauthenticated) else "not refused"


def failure_of(request: Request, faults: Faults, has_token: bool) -> HoldfastError:
    answers = (each for each in faults.values() if each.details and is_temporary(each))
    cause = _refusal(faults) or next(answers, Unavailable(""))
    reasons = reasons_of(faults)
    if isinstance(cause, Unauthenticated):
        reasons += "; the token was refused" if has_token else "; no token is configured"
    error = type(cause)(f"no node served the request: {reasons or _NO_LANE}", cause.details)
    if request.is_in_doubt:
        error.outcome = "unknown"
        if isinstance(error, Unavailable):
            error.code = "UNKNOWN_OUTCOME"
    return error
