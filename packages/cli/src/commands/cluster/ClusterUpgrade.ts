/** `cluster finish-upgrade`: ends an upgrade that a node holds. */

import type { AdminApi } from "@chronik-effect/admin/api/AdminApi.ts"
import type { ChangeOf, Kind } from "@chronik-effect/plans/engine/Plan.ts"
import * as Versions from "@chronik-effect/plans/kinds/Versions.ts"
import { print } from "@chronik-effect/platform/terminal/Output.ts"
import * as Effect from "effect/Effect"
import type { Parsed } from "../../args/Command.ts"
import { isSet } from "../../args/Flags.ts"
import { runChange } from "../../connect/Confirm.ts"
import { withAdmin } from "../../connect/WithAdmin.ts"

type Finished = Awaited<ReturnType<AdminApi["finishUpgrade"]>>

/** The command needs only the admin port, so it reads the upgrade from there. */
const kind: Kind<ChangeOf<"finishUpgrade">, Versions.SeenUpgrade, Finished, AdminApi, never> = {
  observe: (admin, _, look) =>
    look(
      { _tag: "data-format" },
      Effect.tryPromise({
        try: async () => (await admin.cluster()).upgrade,
        catch: (error) => ({ message: error instanceof Error ? error.message : String(error) })
      })
    ),
  decide: Versions.finishUpgrade.decide,
  perform: (admin) => Effect.promise(() => admin.finishUpgrade())
}

export const finishUpgrade = (parsed: Parsed): Promise<number> =>
  withAdmin(parsed, async ({ admin }) => {
    const done = await Effect.runPromise(runChange(parsed, kind, admin, { call: "finishUpgrade" }))
    if (done === undefined) return
    const { format, changed } = done.result
    if (isSet(parsed, "json")) print(JSON.stringify({ format, changed }))
    else if (changed)
      print(`The upgrade has ended. The cluster uses data format ${format}, which the previous release cannot open.`)
    else print(`No upgrade is in progress. The cluster already uses data format ${format}.`)
  })
