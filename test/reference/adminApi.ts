/** Renders the admin API reference from the contract in `core/admin`. */
import { AdminError } from "@chronik-effect/core/admin/AdminErrors.ts"
import { AdminViews } from "@chronik-effect/core/admin/AdminRpcs.ts"
import { type Call, calls, comment, docOf, namedTypes } from "../../packages/cli/build/ContractTypes.ts"
import { block, code, codes, page, table } from "./markdown.ts"

/** The errors that come from the connection or the admin port, and not from a call's handler. */
const PORT_ERRORS = [
  ["Unreachable", "The client cannot connect to an admin port at the address."],
  ["Unauthorized", docOf("Unauthorized")],
  ["Forbidden", docOf("Forbidden")],
  ["Unsupported", "The node is older than the client and does not support the call."]
] as const

/** Removes what only makes the types longer: modifiers, the `undefined` of optional fields, and most of Kafka's names. */
export const simplified = (type: string): string =>
  type
    .replaceAll("readonly ", "")
    .replace(/ \| undefined| \| Lowercase<[^>]*>/g, "")
    .replace(/((?:"\w+" \| ){4})(?:"\w+" \| ){30,}"\w+"/g, "$1…")
    .replaceAll("(string & {})", "string")

const route = ({ rpc: { _tag } }: Call): string =>
  `${AdminViews.requests.has(_tag) ? "GET or POST" : "POST"} ${code(`/api/${_tag}`)}`

const signature = ({ name, input, output, isStream }: Call): string =>
  `${name}: (${input === undefined ? "" : `request: ${input}`}) => ${isStream ? "AsyncIterable" : "Promise"}<${output}>`

export function adminApiPage(): string {
  const sorted = calls.toSorted((a, b) => (a.name < b.name ? -1 : 1))
  const types = namedTypes.map(({ name, doc, type }) => `${comment(doc)}type ${name} = ${simplified(type)}`)
  return page(
    "Admin API reference",
    "This page lists the [calls](#calls), [errors](#errors), [event kinds](#event-kinds) and [types](#types) of the admin API. For examples and authentication, see [Admin API](../admin.md).",
    "The signatures describe the client that `connectAdmin()` from `chronik-effect/admin/promises` returns. The Effect client in `chronik-effect/admin` has the same calls.",
    "Over HTTP, send a call's argument as the JSON body of a POST request. Read-only calls also accept GET with query parameters. A call that returns an `AsyncIterable` responds with NDJSON: one item per line, with blank lines as keep-alives. The clients use `/rpc` instead. There, a single call that ends within 250 ms gets one complete body, and a slower one gets a blank line every 15 s until its result. Closing the request interrupts the call.",
    "A node rejects an argument with an [unknown field](admin-client.md#unknown-fields). A newer node may add fields to a result, and values to a union.",
    "## Calls",
    table(
      ["Call", "HTTP route"],
      sorted.map((call) => [`[${call.name}](#${call.name.toLowerCase()})`, route(call)])
    ),
    ...sorted.flatMap((call) => [
      `### ${call.name}`,
      call.doc,
      block("ts", simplified(signature(call))),
      `HTTP: ${route(call)}. [Errors](#errors): ${codes(call.errors) || "none of its own"}.`
    ]),
    "## Errors",
    'A failed call rejects with an `AdminError`, which has a `_tag`, a `message` and a [`reason`](errors.md). If the broker returned a Kafka error, `code` has its name, such as `TOPIC_ALREADY_EXISTS`. Over HTTP, the response has an error status, and a JSON body with these fields. If a stream fails after it has started, its last line is `{"failed": ...}` with the same fields.',
    "Each call lists its own errors. In addition, any call can fail with `Unavailable`, `Defect` and the last four errors in this table.",
    table(
      ["Tag", "Meaning"],
      [...AdminError.members.map(({ identifier }) => [identifier, docOf(identifier)] as const), ...PORT_ERRORS].map(
        ([tag, meaning]) => [code(tag), meaning]
      )
    ),
    "## Event kinds",
    docOf("EVENT_KINDS"),
    "## Types",
    block("ts", types.join("\n\n"))
  )
}
