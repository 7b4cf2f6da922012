/** The `archive` commands that ask a running node. */

import type { AdminApi } from "@chronik-effect/admin/api/AdminApi.ts"
import { isAdminError } from "@chronik-effect/admin/NodeClient.ts"
import { warningsOf } from "@chronik-effect/client/health/ArchiveHealth.ts"
import { ARCHIVE_CONDITIONS } from "@chronik-effect/core/conditions/ArchiveConditions.ts"
import { CliFailure, EXIT_FAILED, usage } from "@chronik-effect/platform/terminal/CliFailure.ts"
import { print, warn } from "@chronik-effect/platform/terminal/Output.ts"
import type { Parsed } from "../../args/Command.ts"
import { isSet } from "../../args/Flags.ts"
import { readDuration } from "../../args/Time.ts"
import { withAdmin } from "../../connect/WithAdmin.ts"
import { lagText, pointText } from "../../render/archive.ts"
import { printDryRun } from "../../render/dryRun.ts"

async function archiveOf(admin: AdminApi) {
  const { archive, conditions: all = [], unchecked } = await admin.cluster()
  if (archive !== undefined) return { archive, all }
  throw new CliFailure(
    unchecked === undefined
      ? "This cluster has no archive. Start all nodes with --archive, or pass the location of an archive."
      : 'To see the archive, you need the permission "describe-configs" on the cluster.'
  )
}

export async function status(parsed: Parsed): Promise<number> {
  const misplaced = ["at", "timeline"].find((name) => parsed.flags.has(name))
  if (misplaced !== undefined) throw usage(`--${misplaced} needs the archive's location: "archive status LOCATION".`)
  let current = false
  await withAdmin(parsed, async ({ admin }) => {
    const { archive, all } = await archiveOf(admin)
    const { status, problems } = archive
    current = problems.length === 0 && typeof status?.lagMs === "number"
    const conditions = all.filter(({ code }) => Object.hasOwn(ARCHIVE_CONDITIONS, code))
    if (isSet(parsed, "json")) print(JSON.stringify({ current, ...status, problems, conditions }))
    else print(status === null ? problems : [lagText(status), ...problems, ...warningsOf(status)])
  })
  return current ? 0 : EXIT_FAILED
}

export function sync(parsed: Parsed): Promise<number> {
  const text = parsed.flags.get("timeout")?.[0] ?? "1h"
  const timeoutMs = readDuration(text, "--timeout", { unit: "seconds", minMs: 1_000, maxMs: 10 ** 9 })
  return withAdmin(
    parsed,
    async ({ admin }) => {
      if (isSet(parsed, "dry-run")) {
        const { problems: warnings } = (await archiveOf(admin)).archive
        return printDryRun(parsed, ["Everything that is committed now will be uploaded to the archive."], { warnings })
      }
      const status = await admin.syncArchive().catch((cause: unknown) => {
        if (!isAdminError(cause, "Unavailable") || cause.reason?._tag !== "node-timeout") throw cause
        const message = `The node has not confirmed the upload within ${timeoutMs / 1_000} s. Check "archive status", or raise --timeout.`
        throw new CliFailure(message, EXIT_FAILED, { cause })
      })
      if (isSet(parsed, "json")) print(JSON.stringify(status))
      else print(`The archive ${status.location} is up to date.${pointText(status)}`)
      for (const { kind, message } of status.warnings ?? []) if (kind === "skipped") warn(message)
    },
    { timeoutMs }
  )
}
