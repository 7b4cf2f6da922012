/** `serve --apply`: the node admits clients and is ready only after it has applied the file. */
import { setTimeout as pause } from "node:timers/promises"
import { loadForStart, readForStart } from "@chronik-effect/plans/apply/Startup.ts"
import { CliFailure } from "@chronik-effect/platform/terminal/CliFailure.ts"
import type { StartGate } from "@chronik-effect/server/config/NodeSettings.ts"
import type { RunningNode } from "@chronik-effect/server/config/StartReport.ts"
import * as Effect from "effect/Effect"
import { isDevNode, tellParent } from "../../dev/DevLink.ts"
import { extrasParagraphs } from "../../render/extras.ts"
import type { Mode } from "./Mode.ts"
import { entriesReader } from "./StartupEntries.ts"

/** After this time, a cluster node serves the partitions that it has, although it is not ready. */
const CLOSED_MS_MAX = 10_000
const RETRY_MS_MAX = 10_000

export interface ApplyLog {
  readonly warn: (message: string) => void
  readonly info: (message: string) => void
}

/**
 * A cluster node retries instead of failing, because the file may need nodes that start later, and they need its vote.
 * `cluster dev` starts all its nodes, so once they have joined, a mistake is final.
 */
export function withFile({ values, startNode }: Mode, path: string, log: ApplyLog): Mode {
  const isStandalone = values.peers === undefined
  const isDev = isDevNode()
  const nodesMax = isStandalone ? 1 : isDev ? values.peers?.length : undefined
  const warn = (message: string): void => {
    log.warn(message)
    // All nodes of `cluster dev` have the same warnings.
    if (values.nodeId === 1) tellParent({ event: "warning", message })
  }
  const source = { paths: [path], env: process.env }
  const file = readForStart(source)
  const apply = loadForStart(file, {
    nodesMax,
    skipsAcls: isDev && !values.broker.get("authorizer.class.name"),
    warn,
    onSurvey: ({ extras, unknowns }, declared) => {
      for (const { message } of unknowns) log.warn(`${path}: ${message}`)
      for (const { heading, items } of extrasParagraphs(extras, declared))
        log.warn(`${path}: ${heading} ${items.join("; ")}.`)
    }
  })
  const gate: StartGate = {
    isClosed: true,
    isReady: false,
    readEntries: entriesReader(source, file, () => gate.isReady)
  }
  const untilApplied = async (node: RunningNode): Promise<ReadonlyArray<string>> => {
    const failed = node.failed.then((reason) => new CliFailure(`The node has to stop: ${reason}`))
    for (let pauseMs = 250; ; pauseMs = Math.min(2 * pauseMs, RETRY_MS_MAX)) {
      const attempt = await Promise.race([
        failed,
        node.withClient((client, image) =>
          Effect.map(Effect.result(apply(client, image)), (result) => ({ result, nodes: image.brokers.size }))
        )
      ])
      if (attempt instanceof CliFailure) throw attempt
      const { result, nodes } = attempt
      if (result._tag === "Success") return result.success
      const { failure } = result
      const hasAllNodes = nodesMax !== undefined && nodes >= nodesMax
      if (isStandalone || (hasAllNodes && failure.reason._tag === "file-mistakes"))
        throw failure instanceof CliFailure ? failure : new CliFailure(`Cannot apply ${path}. ${failure.message}`)
      const reason = failure instanceof CliFailure ? (failure.lines[1] ?? failure.message) : failure.message
      gate.failure = { path, cause: reason }
      const report = hasAllNodes ? warn : log.warn
      report(`The node is not ready until it has applied its file, and tries again. ${reason}`)
      await pause(pauseMs)
    }
  }
  const startAndApply: Mode["startNode"] = async (config) => {
    const node = await startNode({ ...config, gate })
    const timer = isStandalone ? undefined : setTimeout(() => Object.assign(gate, { isClosed: false }), CLOSED_MS_MAX)
    try {
      for (const change of await untilApplied(node)) log.info(`Applied from ${path}: ${change}.`)
    } catch (error) {
      await node.close()
      throw error
    } finally {
      clearTimeout(timer)
    }
    Object.assign(gate, { isClosed: false, isReady: true })
    return node
  }
  return { values, startNode: startAndApply }
}
