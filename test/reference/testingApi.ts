/** Renders the reference of the testing calls from their contract in `core/admin`. */
import { TestingViews } from "@chronik-effect/core/admin/TestingRpcs.ts"
import { type Call, comment, docOf, testingCalls, testingTypes } from "../../packages/cli/build/ContractTypes.ts"
import { simplified } from "./adminApi.ts"
import { block, code, page, table } from "./markdown.ts"

const ERRORS = [
  ["InvalidInput", "400"],
  ["Failed", "409"],
  ["TimedOut", "504"]
] as const

const methods = ({ rpc }: Call): string => (TestingViews.requests.has(rpc._tag) ? "GET or POST" : "POST")

const shapes = ({ input, output }: Call): string =>
  [
    ...(input === undefined ? [] : [`type Body = ${input}`]),
    `type Result = ${output === "void" ? "null" : output}`
  ].join("\n")

export function testingApiPage(): string {
  const sorted = testingCalls.toSorted((a, b) => (a.name < b.name ? -1 : 1))
  return page(
    "Testing calls reference",
    "These calls exist only on a broker that runs with `serve --testing`, or with `startBroker({ adminPort, remoteControl: true })`. Any other broker responds with status 404. For examples, see [Other languages and processes](../testing/other-languages.md).",
    "Send a call's input as the JSON body of a POST request to the admin port, with `content-type: application/json`. Read-only calls also accept GET with query parameters. The admin key and the port's other [access rules](../admin.md) apply.",
    table(
      ["Route", "Method"],
      sorted.map((call) => [`[/api/${call.rpc._tag}](#${call.name.toLowerCase()})`, methods(call)])
    ),
    "## Calls",
    ...sorted.flatMap((call) => [`### ${call.rpc._tag}`, call.doc, block("ts", simplified(shapes(call)))]),
    "## Errors",
    "The body of an error response has a `_tag` and a `message`. Any call can also fail with the [errors of the admin port](admin-api.md#errors).",
    table(
      ["Tag", "Status", "Meaning"],
      ERRORS.map(([tag, status]) => [code(tag), status, tag === "InvalidInput" ? "The input is invalid." : docOf(tag)])
    ),
    "## Types",
    "`ApiName` and `ErrorName` are in the [admin API reference](admin-api.md#types).",
    block(
      "ts",
      testingTypes.map(({ name, doc, type }) => `${comment(doc)}type ${name} = ${simplified(type)}`).join("\n\n")
    )
  )
}
