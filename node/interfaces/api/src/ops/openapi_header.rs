//! The OpenAPI document's top-level metadata. Its description states the conventions that all operations share.

use utoipa::OpenApi;

#[derive(OpenApi)]
#[openapi(
    info(
        title = "Strowger",
        description = r#"The REST API of a Strowger node, version 1. Every node serves the same API. Send an access token as a bearer token
with each request, also from a browser. Operation IDs follow the route: `GET /v1/calls/{id}` is `get_calls_by_id`.

## Errors

An error response is `{"error": {"code", "what", "where", "next"}}`. Branch on `code`; the texts are for people and
may change. `where` names a malformed input, as in `body.numbers` or `query.limit`.

| Status | Meaning | Retry |
|---|---|---|
| 400, 422 | invalid request or site configuration | no |
| 401, 403 | invalid token; insufficient permissions | no |
| 404 | not found, or outside the token's scope | once, if it was just created through another node |
| 409 | conflicts with the current state | after reading the state again, with a new key |
| 410 | an expired cursor or response | after reloading |
| 429 | a client's quota, or too many logins | after `Retry-After` |
| 503 | no quorum, rate limit or full disk | after `Retry-After`, on any node |
| 504, or no response | the change may or may not have been committed | with the same `Idempotency-Key` |

## Unknown parameters and fields

Most operations ignore query parameters and JSON fields that they do not know; some always refuse them. Either way,
a response header names them, as in `Strowger-Unknown-Inputs: body.autoAnswer, query.telephone`.

With `Prefer: handling=strict`, such a request has no effect, and gets 400 with SW1282. Use it in new integrations.
`Preference-Applied: handling=strict` confirms the check.

- Even without it, a write with an unknown field is refused if it would erase a stored value that it leaves out.
- A command may have only the fields of its `type`.
- Read-only fields are unknown, so remove them before you send an object back.
- The keys of maps, such as a customer's `fields`, and the contents of files are not checked.
- The header has up to 20 names, percent-encoded, without array indices, and truncated to 100 bytes.
- Browser pages, and the endpoints for chat visitors, connectors and SMS providers, are exempt.

## Paging

Every list takes `limit`, and its response has the header `Link: <PATH>; rel="next"` unless the list has ended. Request
that path, on any node, until the header is missing. It repeats your filters and adds a `cursor`. Any page may be short,
and the last may be empty.

Lists of live objects, such as calls and agents, are returned whole without `limit`. Their cursor is a position, so a
change between two pages can repeat or skip an item. A request for more than 1,000 CDRs is streamed, and has no link.
Each stored list's own parameters (`after`, `before`, `last`, `skip`) work too.

Filters combine with AND. An empty `number` or `external_id` filter gets 400, unless its description says otherwise.

## Consistency

| Request | On a node with quorum | On a node without quorum |
|---|---|---|
| Write | acknowledged once a majority has it | 503 |
| Read, and the check of any token or login | linearizable: it sees every write acknowledged before it began, on any node | 503 |
| Read with `Prefer: local-read`, as by the console, desktop and wallboard | may briefly miss the latest writes and revocations | 503 once its lease has ended, within about a second |
| Event stream, AMI and CSTA events | in commit order, from the node's own state | closed after five seconds |
| Status: nodes, alarms, live calls, queues, trunks | as any read | last known state without personal data, for the cluster's admin token only, with `Strowger-Stale: true` |
| Backup | linearizable | 503 |
| `/health/…`, `/metrics` | the node's own state | the same |

Calls and registrations never wait for a read. A linearizable read costs one round trip between nodes, which
concurrent requests share. The `Strowger-Log-Index` header states a log position that the response reflects. After a
503, try another node, as the CLI does.

## Idempotency

Send a unique `Idempotency-Key` with a `POST`, `PUT`, `PATCH` or `DELETE`. After a timeout, a broken connection, 503
or 504, resend the same request to any node at once. It takes effect once, also if the first attempt is still
running or its node has died. In JSON bodies up to 256 KiB, whitespace and field order do not matter.

| Case | Response |
|---|---|
| the first attempt succeeded, or was rejected with 409 | the same status and body, with `Idempotent-Replayed: true` |
| it failed otherwise, and changed nothing | the request runs; the key was still unused |
| it was interrupted between its commits, as an import can be | the request resumes after the last commit |
| another method, path, query or body | 422, SW1278 |
| it has run, but its response cannot be reproduced | 410, SW1279 |

- A key has 1 to 255 ASCII characters, and belongs to one token or login session. Once that is revoked, a retry gets
  401; this includes an admin token that renewed itself.
- Keys are retained for 24 hours, and at most 100,000 per token; a further one evicts that token's oldest.
- Login, logout and requests that store nothing, such as SQL queries and previews, ignore the key. OpenAPI lists the
  header on all others.
- CA rotation, certificate renewal, node invitations, `actor crash` and `reporting rebuild` act outside the state
  machine. Their key is recorded with the response, so a retry before that runs them again.
- A retried dial creates one call. If that call's own node dies while the customer rings, the trunk determines
  whether the leg keeps ringing or is redialled.
- The header `Strowger-Idempotency-Window-Ms` on authenticated responses says that a retry is safe if its first
  attempt is younger than that. Without the header, the cluster ignores keys; browsers should wait for it before
  they send one.

Stored responses are encrypted with a key derived from the token and the `Idempotency-Key`. A retry therefore gets a
generated password or token again, but a backup does not reveal it.

A response is not available if it exceeds 256 KiB, or if the node died between the change and storing it. An erasure
also deletes every response that may contain customer data. The key stays in all three cases. A retry then gets the
same IDs with the object's current state, or 410 if that object is gone or no longer permits the request.

Without a key, `PUT`, `DELETE` and commands that set a state are safe to repeat. For `call_dial` or `call_transfer`,
look for its `command.outcome` in the event stream, and resend only if none has arrived 30 s after quorum is back.

## Limits

A page has at most 1,000 items, and a request body 64 KiB, except for imports and site uploads. Requests time out
after 30 s.

A node accepts 1,024 connections including event streams, at most a quarter from one IP address, plus 16 from its
own host. A low open-file limit reduces this (SW0320). At the limit, a non-admin token that holds over an eighth of
them loses one, idle ones first; otherwise the new connection is closed and logged. Idle connections close after 10
s before the first request, and 75 s thereafter. A dead peer is detected within a minute.

## Compatibility

Routes and fields are never removed. A deprecated path is the same operation as its successor; its responses have a
`Deprecation` header and a `Link` to the successor. `GET /v1/session/permissions` lists operations by their
deprecated paths.

Every `state`, `direction` and `disposition` in responses, events and filters is a named enum in OpenAPI, such as
`AgentState` or `Disposition`. A release may add values: regenerate your client when you upgrade, or have it accept
unknown ones."#
    ),
    components(schemas(crate::ErrorBody, crate::Event, super::StatsGrouping, super::StatsInterval, super::Format))
)]
struct Description;

/// The header, and the schemas that no declared body refers to.
pub fn openapi_header() -> serde_json::Value {
    serde_json::json!(Description::openapi())
}
