/** `schema import`: copies another registry into the broker's. Neither registry gets the other's credentials. */

import { httpTransport, parseRegistryUrls } from "@chronik-effect/client/registry/HttpTransport.ts"
import { type Call, callsOver, type RegistryError } from "@chronik-effect/client/registry/RegistryCalls.ts"
import { plural } from "@chronik-effect/core/text/Plural.ts"
import { readText } from "@chronik-effect/platform/input/InputFiles.ts"
import { type ClientTls, tlsProblem } from "@chronik-effect/platform/net/NetClient.ts"
import { CliFailure, EXIT_FAILED, usage } from "@chronik-effect/platform/terminal/CliFailure.ts"
import { print, stderr, warn } from "@chronik-effect/platform/terminal/Output.ts"
import { checkImport, importRegistry, withRetries } from "@chronik-effect/transfer/schemas/Import.ts"
import { importText } from "@chronik-effect/transfer/schemas/ImportReason.ts"
import * as Effect from "effect/Effect"
import * as Schema from "effect/Schema"
import type { Parsed } from "../../args/Command.ts"
import { isSet } from "../../args/Flags.ts"
import { authorizationOf } from "../../connect/RegistrySettings.ts"
import { timeoutOf } from "../../connect/WithClient.ts"
import { explainWith, findRegistry, isSameUrl, labeled } from "../../connect/WithRegistry.ts"
import { printDryRun } from "../../render/dryRun.ts"

const LINES_MAX = 20
const FREEING = '"schema delete --permanent" frees an id or a version.'

const SOURCE_EMPTY = { _tag: "source-empty" } as const

const nothingToCopy = (): CliFailure =>
  new CliFailure(`${importText(SOURCE_EMPTY)} Check --from, and the permissions of the source's user.`, EXIT_FAILED, {
    reason: SOURCE_EMPTY
  })

function sourceTls(parsed: Parsed, urls: ReadonlyArray<URL>): ClientTls | undefined {
  const [authorities, cert] = ["from-tls-ca", "from-tls-cert"].map((flag) => {
    const path = parsed.flags.get(flag)?.[0]
    if (path === undefined) return undefined
    if (urls.some(({ protocol }) => protocol !== "https:")) throw usage(`--${flag} requires an https:// URL in --from.`)
    return readText(path, `file of --${flag}`)
  })
  if ((authorities ?? cert) === undefined) return undefined
  const tls = { authorities, cert, key: cert }
  const problem = tlsProblem(tls)
  if (problem !== undefined) throw usage(`Cannot use the source's TLS files. ${problem}`)
  return tls
}

const shortened = (lines: ReadonlyArray<string>): ReadonlyArray<string> =>
  lines.length <= LINES_MAX ? lines : [...lines.slice(0, LINES_MAX), `--json lists all ${lines.length}.`]

function showImport(
  parsed: Parsed,
  { steps, isEmpty, conflicts, warnings }: Effect.Success<ReturnType<typeof checkImport>>
): number {
  if (conflicts.length > 0)
    throw new CliFailure([
      "The import would write nothing, because of these conflicts:",
      ...conflicts.map((one) => `  - ${one}`),
      FREEING
    ])
  if (isEmpty) throw nothingToCopy()
  const effects = steps.map(({ scope, versions }) =>
    versions.length > 0
      ? `${plural(versions.length, "version")} of ${scope} will be copied.`
      : `The settings of ${scope ?? "the registry"} will be copied.`
  )
  printDryRun(parsed, isSet(parsed, "json") ? effects : shortened(effects), { warnings })
  return 0
}

export async function importSchemas(parsed: Parsed): Promise<number> {
  const urls = parseRegistryUrls(parsed.flags.get("from")?.[0] ?? "")
  if (!urls?.length) throw usage("Pass the URL of the registry to copy, such as --from http://old-registry:8081.")
  const tls = sourceTls(parsed, urls)
  const authorization = await authorizationOf("from", (name) => parsed.flags.get(`from-${name}`)?.[0])
  const target = await findRegistry(parsed)
  if (urls.some((url) => target.urls.some((other) => isSameUrl(url, other)))) {
    throw usage("--from names the target itself. Choose another target with -b or --schema-registry-url.")
  }
  const source = callsOver(httpTransport(urls, { authorization, tls, timeoutMs: timeoutOf(parsed) }))
  const from = labeled("source", source, explainWith("Pass them with --from-user or --from-token-file."))
  const to = labeled("target", target.client.call, target.explain)
  const isJson = isSet(parsed, "json")
  const run = <A>(program: Effect.Effect<A, RegistryError>, ...advice: ReadonlyArray<string>): Promise<A> =>
    Effect.runPromise(
      Effect.mapError(program, (cause) => new CliFailure([cause.message, ...advice], undefined, { cause }))
    )
  // A wrong URL fails at once, without retries.
  const probe = (call: Call) => call("GET", "/subjects?limit=1", Schema.Array(Schema.String))
  await run(probe(from), "--from takes the URL that the source's clients have in schema.registry.url.")
  await run(probe(to))
  if (isSet(parsed, "dry-run")) return showImport(parsed, await run(checkImport(withRetries(from), withRetries(to))))
  const report = await run(
    importRegistry(withRetries(from), withRetries(to), (line) => isJson || stderr.print(line)),
    "The copy is incomplete. Run the command again to continue it."
  )
  const { subjects, versions, changed, problems, warnings } = report
  if (versions === 0 && problems.length === 0) throw nothingToCopy()
  if (isJson) {
    print(JSON.stringify(report))
    return problems.length === 0 ? 0 : EXIT_FAILED
  }
  for (const warning of shortened(warnings)) warn(warning)
  const unchanged = changed === 0 ? " Nothing was written." : ""
  if (problems.length > 0) {
    throw new CliFailure([
      `The target is not a true copy of the source.${unchanged}`,
      ...shortened(problems).map((problem) => `  - ${problem}`),
      `Resolve these problems, and run the command again.${versions === 0 ? "" : ` ${FREEING}`}`
    ])
  }
  print(`Verified the copy of ${plural(versions, "version")} in ${plural(subjects, "subject")}.${unchanged}`)
  return 0
}
