/** `backup` and `restore`: flags, the summary, and advice after a failure. The implementation is in `transfer/backup`. */

import { unitFindings } from "@chronik-effect/core/config/RetentionChange.ts"
import { messagesOf } from "@chronik-effect/core/model/Reason.ts"
import { flagText } from "@chronik-effect/core/text/Command.ts"
import { plural } from "@chronik-effect/core/text/Plural.ts"
import { sizeText } from "@chronik-effect/core/text/Units.ts"
import { runWithFiles, withFiles } from "@chronik-effect/platform/input/FileAccess.ts"
import { CliFailure, EXIT_LOSSES, EXIT_UNCHECKED, usage } from "@chronik-effect/platform/terminal/CliFailure.ts"
import { print, stderr } from "@chronik-effect/platform/terminal/Output.ts"
import { ArchiveError } from "@chronik-effect/transfer/archive/Documents.ts"
import { backUp, checkBackup } from "@chronik-effect/transfer/backup/Backup.ts"
import { readManifest } from "@chronik-effect/transfer/backup/Manifest.ts"
import { warnOfOmittedJobs } from "@chronik-effect/transfer/backup/QueueTopics.ts"
import { checkReplace } from "@chronik-effect/transfer/backup/ReplaceCheck.ts"
import { checkBackupRestore, countRecords } from "@chronik-effect/transfer/backup/Restore.ts"
import type { RestoreOptions } from "@chronik-effect/transfer/backup/RestorePlan.ts"
import { completeManifest, verifyTopics } from "@chronik-effect/transfer/backup/Verify.ts"
import { isOmission } from "@chronik-effect/transfer/import/CopyReason.ts"
import { StoreError } from "@chronik-effect/transfer/objects/ObjectStore.ts"
import * as Effect from "effect/Effect"
import type { Parsed } from "../../args/Command.ts"
import { isSet } from "../../args/Flags.ts"
import { confirm, warnAbout } from "../../connect/Confirm.ts"
import { fromTransfer, withClient } from "../../connect/WithClient.ts"
import { printDryRun } from "../../render/dryRun.ts"
import { type Summary, TerminalProgress } from "../../render/TerminalProgress.ts"
import { inConfigUnits, optionalInt, typedPairs } from "../../settings/ConfigFlags.ts"
import { backupPath } from "./BackupPath.ts"
import { isArchive, restoreArchive } from "./RestoreArchive.ts"
import { runRestore } from "./RestorePlan.ts"

/** Runs a command with a progress line, and prints its summary. A dry run has none. */
async function runWithProgress(
  parsed: Parsed,
  run: (progress: TerminalProgress) => Promise<Summary | undefined>
): Promise<number> {
  const progress = new TerminalProgress(stderr, isSet(parsed, "quiet"))
  const summary = await run(progress)
    .catch((thrown: unknown) => {
      const error = fromTransfer(thrown)
      if (isSet(parsed, "verify-only") && error instanceof CliFailure && error.cause instanceof StoreError) {
        const message = `Could not check the backup, so it may be intact. ${error.message}`
        throw new CliFailure(message, EXIT_UNCHECKED, { cause: error, reason: { _tag: "not-checked" } })
      }
      if (!(error instanceof CliFailure) || !progress.isResumable) throw error
      if (error.cause instanceof ArchiveError && error.cause.reason._tag === "point-expired") throw error
      const advice = `The ${parsed.command.name} is incomplete (${progress.percent}% of the records). Run the same command again to resume it.`
      throw new CliFailure([...error.lines, advice], error.exitCode, { cause: error })
    })
    .finally(() => progress.clear())
  const isWhole = !progress.findings.some(({ reason }) => isOmission(reason))
  if (summary === undefined) return isWhole ? 0 : EXIT_LOSSES
  const { sentence: message, fields } = summary
  const { warnings, findings } = progress
  if (isSet(parsed, "json")) print(JSON.stringify({ ...fields, warnings, findings }))
  else if (!isSet(parsed, "quiet")) print(isWhole ? message : `${message} Some data is missing, as the warnings say.`)
  return isWhole ? 0 : EXIT_LOSSES
}

const directoryOf = (parsed: Parsed): string => backupPath(parsed.arguments[0]!)

export function backup(parsed: Parsed): Promise<number> {
  const directory = directoryOf(parsed)
  const [named, skipped] = [parsed.flags.get("topic") ?? [], parsed.flags.get("skip-topic") ?? []]
  const both = named.find((name) => skipped.includes(name))
  if (both !== undefined) throw usage(`--topic and --skip-topic both name ${both}. Remove one of them.`)
  const options = { directory, topics: named, skipped, withGroups: !isSet(parsed, "skip-groups") }
  return runWithProgress(parsed, async (progress) => {
    const work = isSet(parsed, "dry-run") ? checkBackup : backUp
    const manifest = await withClient(parsed, (client) => withFiles(work(client, options, progress)))
    const topics = manifest.topics.map(({ name }) => name)
    const bytes = manifest.topics.flatMap(({ partitions }) => partitions).reduce((sum, { bytes = 0 }) => sum + bytes, 0)
    const groups = new Set(manifest.offsets.map(({ group }) => group)).size
    if (isSet(parsed, "dry-run")) {
      const content = `${plural(topics.length, "topic")} and the offsets of ${plural(groups, "group")}`
      // Without --json, the checks have printed their warnings.
      const warnings = isSet(parsed, "json") ? progress.warnings : []
      return void printDryRun(parsed, [`${content} will be backed up to ${directory}.`], { warnings })
    }
    const size = sizeText(bytes)
    return {
      sentence: `Backed up ${plural(topics.length, "topic")} (${size}) and the offsets of ${plural(groups, "group")} to ${directory}.`,
      fields: { topics, bytes, groups }
    }
  })
}

function restoreOptionsOf(parsed: Parsed, typed: ReadonlyMap<string, string>): RestoreOptions {
  const topics = new Map<string, string>()
  for (const text of parsed.flags.get("topic") ?? []) {
    const [, name, newName = name] = /^([^=]+)(?:=([^=]+))?$/.exec(text) ?? []
    if (name === undefined || newName === undefined)
      throw usage(`--topic is "${text}", but it must be TOPIC or TOPIC=NEW_NAME.`)
    if (topics.has(name) || [...topics.values()].includes(newName))
      throw usage(`${flagText({ "--topic": text })} names a topic a second time.`)
    topics.set(name, newName)
  }
  return {
    topics,
    withGroups: !isSet(parsed, "skip-groups"),
    replicationFactor: optionalInt(parsed, "replication-factor", 1_000, "a replication factor"),
    configs: Object.fromEntries(inConfigUnits(typed)),
    unset: parsed.flags.get("unset") ?? [],
    allowExpired: isSet(parsed, "allow-expired")
  }
}

export function restore(parsed: Parsed): Promise<number> {
  const directory = directoryOf(parsed)
  const typed = typedPairs(parsed, "config")
  const options = restoreOptionsOf(parsed, typed)
  const check = ["verify-only", "check-replace"].find((name) => isSet(parsed, name))
  if (check !== undefined && isSet(parsed, "dry-run")) throw usage(`Pass either --${check} or --dry-run.`)
  return runWithProgress(parsed, async (progress) => {
    const findings = [...typed].flatMap(([name, text]) => unitFindings(name, text))
    const plans = [{ effects: [], warnings: messagesOf(findings, "warning"), unknowns: [], findings }]
    if (check !== undefined || isSet(parsed, "dry-run")) warnAbout(plans)
    else await Effect.runPromise(confirm(parsed, plans))
    progress.findings.push(...findings)
    if ((await runWithFiles(readManifest(directory))) === undefined && (await isArchive(directory))) {
      if (isSet(parsed, "check-replace")) throw usage(`--check-replace needs a backup, but ${directory} is an archive.`)
      return restoreArchive(parsed, directory, options, progress)
    }
    const manifest = await runWithFiles(completeManifest(directory))
    if (parsed.flags.has("at") || parsed.flags.has("timeline"))
      throw usage(`--at and --timeline need an archive, but ${directory} is a backup from ${manifest.startedAt}.`)
    if (isSet(parsed, "skip-damaged"))
      throw usage(
        `--skip-damaged needs an archive, but ${directory} is a backup. Choose its intact topics with --topic.`
      )
    const verified = await runWithFiles(verifyTopics(directory, manifest, [...options.topics.keys()], progress))
    const topics = verified.map(({ name }) => options.topics.get(name) ?? name)
    const records = countRecords(verified)
    const content = `${plural(records, "record")} in ${plural(topics.length, "topic")}`
    if (isSet(parsed, "check-replace")) {
      await withClient(parsed, (client) => checkReplace(client, topics))
      return { sentence: `The backup has ${content}, which this user may replace.`, fields: { topics, records } }
    }
    if (isSet(parsed, "verify-only")) {
      return { sentence: `The backup from ${manifest.startedAt} is intact: ${content}.`, fields: { topics, records } }
    }
    const change = { call: "restore", location: directory, time: manifest.startedAt } as const
    const hasRecords = new Map(
      manifest.topics.map(({ name, partitions }) => [name, partitions.some(({ bytes }) => bytes !== 0)])
    )
    const restored = await withClient(parsed, (client) => {
      const check = Effect.andThen(
        warnOfOmittedJobs(client, { ...manifest, topics: hasRecords }, options.topics, progress),
        checkBackupRestore(client, verified, options, progress, manifest.shareGroups)
      )
      return runRestore(parsed, change, check, progress)
    })
    if (restored === undefined) return undefined
    const { alreadyRestored, groups } = restored
    const earlier = alreadyRestored === 0 ? "" : ` The cluster already had ${alreadyRestored} of these records.`
    return {
      sentence: `Restored ${content} and the offsets of ${plural(groups, "group")}.${earlier}`,
      fields: { topics, records, alreadyRestored, groups }
    }
  })
}
