/** The `directory` commands. They need only the data directory. */

import { CliFailure, usage } from "@chronik-effect/platform/terminal/CliFailure.ts"
import { print } from "@chronik-effect/platform/terminal/Output.ts"
import * as Effect from "effect/Effect"
import type { Parsed } from "../../args/Command.ts"
import { isSet } from "../../args/Flags.ts"
import { confirm, warnAbout } from "../../connect/Confirm.ts"
import { addExecute } from "../../render/dryRun.ts"
import { renderTable } from "../../render/table.ts"

const load = () => import("@chronik-effect/server/cluster/DirectoryEdits.ts")

type EditName = Parameters<Awaited<ReturnType<typeof load>>["editDirectory"]>[0]["name"]

const run = <A>(effect: Effect.Effect<A, { readonly message: string }>): Promise<A> =>
  Effect.runPromise(
    Effect.mapError(effect, (error) => (error instanceof CliFailure ? error : new CliFailure(error.message)))
  )

function directoryOf({ flags }: Parsed): string {
  const directory = flags.get("data-dir")?.[0]
  if (!directory) throw usage("Specify the node's data directory with --data-dir.")
  return directory
}

export async function list(parsed: Parsed): Promise<number> {
  const found = await run((await load()).listLeftovers(directoryOf(parsed)))
  if (isSet(parsed, "json")) print(JSON.stringify(found))
  else if (found.length === 0) print("The node has no failed replica, and has set nothing aside.")
  else
    print(
      renderTable(
        [{ title: "KIND" }, { title: "PATH" }],
        found.map(({ kind, path }) => [kind, path])
      )
    )
  return 0
}

export async function edit(name: EditName, parsed: Parsed): Promise<number> {
  const request = { directory: directoryOf(parsed), name, path: parsed.arguments[0] ?? "" }
  const editing = (await load()).editDirectory(request, ({ effect, warning }) => {
    const texts = warning === undefined ? [] : [warning]
    // The other edits do only what their names say, and --execute confirms that. A deletion may hit a last copy.
    const plan = { effects: [], warnings: name === "delete" ? texts : [], unknowns: name === "delete" ? [] : texts }
    print(effect)
    if (isSet(parsed, "execute")) return Effect.as(confirm(parsed, [plan]), true)
    warnAbout([plan])
    return Effect.succeed(false)
  })
  print((await run(editing)) ? "Done." : `Nothing was changed. ${addExecute(parsed)} to make this change.`)
  return 0
}
