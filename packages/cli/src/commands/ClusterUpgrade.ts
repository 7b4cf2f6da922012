/** `cluster finish-upgrade`: ends an upgrade that a node holds. */
import type { Parsed } from "../args/Command.ts"
import { print } from "../render/Output.ts"
import { isSet } from "./Flags.ts"
import { withAdmin } from "./WithAdmin.ts"

export const finishUpgrade = (parsed: Parsed): Promise<number> =>
  withAdmin(parsed, async ({ admin }) => {
    const { format, changed } = await admin.finishUpgrade()
    if (isSet(parsed, "json")) print(JSON.stringify({ format, changed }))
    else if (changed)
      print(`The upgrade has ended. The cluster uses data format ${format}, which older releases cannot open.`)
    else print(`No upgrade is in progress. The cluster already uses data format ${format}.`)
  })
