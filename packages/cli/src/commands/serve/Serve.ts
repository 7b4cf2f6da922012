/**
 * `serve`: resolves the settings, starts the server, prints the banner, waits for a signal and shuts down gracefully.
 *
 * This is the only command that imports the server. The server, not this module, decides what is recovered, listened on
 * and supervised.
 */

import { existsSync } from "node:fs"
import { flushCompileCache } from "node:module"
import { dirname, resolve } from "node:path"
import { readWholeFile } from "@chronik-effect/platform/files/WholeFile.ts"
import { CliFailure, EXIT_FAILED, EXIT_USAGE, usage } from "@chronik-effect/platform/terminal/CliFailure.ts"
import { print, stderr, stdout } from "@chronik-effect/platform/terminal/Output.ts"
import { DEFAULT_ADMIN } from "@chronik-effect/server/config/NodeConfig.ts"
import type { NodeConfigValues } from "@chronik-effect/server/config/NodeSettings.ts"
import { lacksAdminKey } from "@chronik-effect/server/config/Protection.ts"
import { explainStart } from "@chronik-effect/server/config/StartErrors.ts"
import type { RunningNode, StartReport } from "@chronik-effect/server/config/StartReport.ts"
import { isUrl } from "@chronik-effect/transfer/objects/Location.ts"
import * as Effect from "effect/Effect"
import type { Parsed } from "../../args/Command.ts"
import { isSet } from "../../args/Flags.ts"
import { devLink, tellParent } from "../../dev/DevLink.ts"
import { fitHeapToMemory } from "../../process/HeapSize.ts"
import { watchParent } from "../../process/ParentWatch.ts"
import { VERSION } from "../../process/Version.ts"
import { consoleAddress, openWarnings, renderBanner } from "../../render/banner.ts"
import { type ProcessEvent, renderEvent } from "../../render/event.ts"
import { type ResolvedSettings, resolveSettings } from "../../settings/Sources.ts"
import { START_FLAGS } from "../../settings/StartFlags.ts"
import { archiveWarnings, directoryFacts, directoryWarnings, volatileStorageOf } from "./DirectoryWarnings.ts"
import type { Mode } from "./Mode.ts"
import { removeReadyFile, writeReadyFile } from "./ReadyFile.ts"

/** A shutdown that takes longer is considered hung, and the process exits anyway. */
const STOP_LIMIT_MS = 10_000
const EXIT_INTERRUPTED = 130
/**
 * The size of libuv's thread pool. A group commit with large batches syncs one file per partition, and with Node's
 * default of four threads those syncs would queue.
 */
const POOL_THREADS = 16

export async function serve(parsed: Parsed): Promise<number> {
  fitHeapToMemory()
  // It is not too late to set this variable: libuv reads it when the pool is first used.
  process.env.UV_THREADPOOL_SIZE ||= String(POOL_THREADS)
  const isForTests = isSet(parsed, "testing")
  const settings = resolveSettings({ flags: parsed.flags, env: process.env, readFile: readWholeFile, isForTests })
  const { warnings } = settings
  const { values, startNode } = await modeOf(parsed, settings)
  const warn = (message: string) =>
    logEvent(values, { message: "warning", level: "WARN", sentence: `warning: ${message}` })
  if (values.archive !== undefined) await checkStore(values.archive)
  if (isSet(parsed, "dry-run")) {
    warnings.forEach(warn)
    return showRestorePlan(values, warn)
  }
  const dataDir = resolve(values.dataDir)
  const { admin = DEFAULT_ADMIN } = values
  const generated = lacksAdminKey({ ...values, admin })
    ? (await import("@chronik-effect/embedded/broker/GeneratedKeys.ts")).generateKeys(
        values.durability === "ephemeral" ? undefined : dataDir,
        warn
      )
    : undefined
  if (generated !== undefined) process.once("exit", generated.remove)
  const config: NodeConfigValues = {
    ...values,
    admin: admin === "off" ? admin : { ...admin, generated },
    dataDir,
    volatileStorage: values.durability === "ephemeral" ? undefined : volatileStorageOf(dataDir),
    auditsAtEveryLevel: true,
    dev: devLink()
  }
  for (const message of warnings) warn(message)
  const signals = listenToSignals(config)
  const readyFile = parsed.flags.get("ready-file")?.[0]
  removeReadyFile(readyFile)
  const node = await start(startNode, config)
  try {
    writeReadyFile(readyFile, node.bootstrap)
  } catch (error) {
    await node.close()
    throw error
  }
  const { report } = node
  // The banner of the pretty format includes this warning.
  if (config.logFormat !== "pretty") openWarnings(report.listeners).forEach(warn)
  if (report.dataDir !== undefined) directoryWarnings(directoryFacts(report.dataDir)).forEach(warn)
  if (config.archive !== undefined && !isUrl(config.archive))
    archiveWarnings(config.archive, report.dataDir).forEach(warn)
  announce(config, {
    ...report,
    admin: report.admin && { ...report.admin, keyFile: generated?.file() },
    archive: config.archive,
    version: VERSION
  })
  tellParent({ event: "ready", readyMs: report.readyMs, admin: report.admin ? consoleAddress(report.admin) : "" })
  // Write the compile cache now rather than at exit, because a killed process would never save its compiled code for
  // the next start. Deno has no compile cache.
  flushCompileCache?.()
  process.emit("chronik-effect:ready")
  try {
    return await untilStopped(config, node, signals)
  } finally {
    removeReadyFile(readyFile)
  }
}

const nearestFolder = (path: string): string =>
  existsSync(path) || dirname(path) === path ? path : nearestFolder(dirname(path))

async function showRestorePlan(values: NodeConfigValues, warn: (message: string) => void): Promise<number> {
  if (values.restore === undefined)
    throw usage('--dry-run needs --restore-from. To check settings, use "config print".')
  const dataDir = nearestFolder(resolve(values.dataDir))
  const { NODE_FILE } = await import("@chronik-effect/server/storage/directory/NodeFile.ts")
  if (values.durability !== "ephemeral" && existsSync(resolve(values.dataDir, NODE_FILE)))
    warn(`The plan is for an empty data directory, but a node has used ${dataDir}. A restore never replaces its data.`)
  const { planWithoutNode } = await import("@chronik-effect/server/restore/DryRun.ts")
  const { effects, unknowns } = await Effect.runPromise(
    Effect.mapError(
      planWithoutNode({ ...values, dataDir }, values.restore),
      (cause) => new CliFailure(cause.message, EXIT_FAILED, { cause })
    )
  )
  print(effects.map(({ text }) => text))
  unknowns.forEach(warn)
  print("Dry run: nothing has changed.")
  return 0
}

/** Fails if credentials are missing. It does not contact the store, whose outage must not keep a node down. */
async function checkStore(location: string): Promise<void> {
  const { openStore } = await import("@chronik-effect/transfer/objects/Open.ts")
  const open = Effect.scoped(openStore(location, process.env))
  // systemd restarts no node after a usage error, and a metadata service may respond to the next start.
  await Effect.runPromise(
    Effect.mapError(
      open,
      ({ reason, message }) =>
        new CliFailure(`Cannot use --archive. ${message}`, reason === "rejected" ? EXIT_USAGE : EXIT_FAILED)
    )
  )
}

const logEvent = (config: NodeConfigValues, event: ProcessEvent): void => {
  stderr.print(renderEvent(config.logFormat, event, new Date()))
}

interface Signals {
  /** The current handler for SIGINT and SIGTERM. */
  onStop: (signal: NodeJS.Signals) => void
}

/**
 * Installs the signal handlers. It runs before startup, because the first process of a container receives only the
 * signals that it handles.
 *
 * A closed terminal (SIGHUP) does not stop the broker; use SIGTERM to stop it. Node undoes the effect of `nohup`, so
 * the broker has to ignore SIGHUP itself. Output after that point is lost, and the write errors must not stop the
 * broker either.
 */
function listenToSignals(config: NodeConfigValues): Signals {
  const signals: Signals = {
    onStop: (signal) => {
      logEvent(config, { message: "stopped", level: "INFO", sentence: `${signal}: stopped during startup.` })
      process.exit(EXIT_INTERRUPTED)
    }
  }
  process.on("SIGINT", () => signals.onStop("SIGINT"))
  process.on("SIGTERM", () => signals.onStop("SIGTERM"))
  for (const stream of [stdout, stderr]) stream.onError(() => {})
  const stopWatchingParent = watchParent(() => signals.onStop("SIGTERM"))
  process.on("SIGHUP", () => {
    // Windows kills a process a few seconds after its console has closed.
    if (process.platform === "win32") return signals.onStop("SIGHUP")
    stopWatchingParent()
    const message = `SIGHUP: the broker keeps running. Send SIGTERM to process ${process.pid} to stop it.`
    logEvent(config, { message: "hangup", level: "INFO", sentence: message })
  })
  return signals
}

async function modeOf(parsed: Parsed, settings: ResolvedSettings): Promise<Mode> {
  if (isSet(parsed, "testing")) return (await import("./ServeTesting.ts")).testingMode(parsed, settings)
  const needsTesting = ["topic", "from", "strict"].find((name) => parsed.flags.has(name))
  if (needsTesting !== undefined)
    throw usage(`--${needsTesting} is only for a test broker. Add --testing, or remove it.`)
  const { values } = settings
  const startNode: Mode["startNode"] = async (config) =>
    config.peers === undefined
      ? (await import("@chronik-effect/server/Standalone.ts")).startStandalone(config)
      : (await import("@chronik-effect/server/Cluster.ts")).startCluster(config)
  if (values.apply === undefined) return { values, startNode }
  return (await import("./ServeApply.ts")).withFile({ values, startNode }, values.apply, {
    warn: (message) => logEvent(values, { message: "warning", level: "WARN", sentence: `warning: ${message}` }),
    info: (sentence) => logEvent(values, { message: "applied", level: "INFO", sentence })
  })
}

async function start(startNode: Mode["startNode"], config: NodeConfigValues): Promise<RunningNode> {
  try {
    return await startNode(config)
  } catch (error) {
    const message = explainStart(error, config, START_FLAGS)
    if (message === undefined) throw error
    throw new CliFailure(message, EXIT_FAILED, { cause: error })
  }
}

function announce(config: NodeConfigValues, report: StartReport): void {
  const message = `Serving on ${report.host}:${report.port}.`
  print(
    config.logFormat === "pretty"
      ? renderBanner(report, stdout.paint)
      : renderEvent(
          config.logFormat,
          { message: "ready", level: "INFO", sentence: message, fields: report },
          new Date()
        )
  )
}

/** Resolves with the exit code after a signal or a failure has stopped the node. */
function untilStopped(config: NodeConfigValues, node: RunningNode, signals: Signals): Promise<number> {
  return new Promise((resolveExit) => {
    let stopping = false
    const failed = (message: string) => logEvent(config, { message: "failed", level: "ERROR", sentence: message })
    const stop = (code: number) => {
      stopping = true
      const watchdog = setTimeout(() => {
        failed(`The node did not stop within ${STOP_LIMIT_MS / 1_000} s. Exiting now.`)
        process.exit(EXIT_FAILED)
      }, STOP_LIMIT_MS)
      watchdog.unref()
      node.close().then(
        () => {
          // Only structured logs need this line. In a terminal, the user sees the prompt return.
          if (config.logFormat !== "pretty")
            logEvent(config, { message: "stopped", level: "INFO", sentence: "Stopped." })
          resolveExit(code)
        },
        (error: unknown) => {
          failed(`The node did not stop gracefully: ${error instanceof Error ? error.message : error}`)
          resolveExit(EXIT_FAILED)
        }
      )
    }
    signals.onStop = (signal) => {
      if (stopping) process.exit(EXIT_INTERRUPTED)
      const message = `${signal}: stopping gracefully. Send the signal again to exit immediately.`
      logEvent(config, { message: "stopping", level: "INFO", sentence: message, fields: { signal } })
      stop(0)
    }
    node.failed.then((reason) => {
      // Ignore a failure that is reported while the node is already stopping.
      if (stopping) return
      const message = `The node has to stop: ${reason}`
      failed(message)
      tellParent({ event: "failed", message })
      stop(EXIT_FAILED)
    })
  })
}
