/** Real nodes on simulated hosts, with the settings that `serve` makes of their flags. */

import { EARLIEST, listTopics } from "@chronik-effect/client/admin/TopicAdmin.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import type { ArchiveStatus } from "@chronik-effect/core/archive/Status.ts"
import { Archive, type SyncFailed } from "@chronik-effect/server/archive/service/Archive.ts"
import { Cause, Context, Effect, Exit, References, type Scope } from "effect"
import { parse } from "../../../packages/cli/src/args/Command.ts"
import { ROOT } from "../../../packages/cli/src/Commands.ts"
import { resolveSettings } from "../../../packages/cli/src/settings/Sources.ts"
import { lastStableOffset, listOffset } from "../../support/Offsets.ts"
import { readPartition } from "../../support/ReadRecords.ts"
import { Violation } from "../check/Checker.ts"
import { ServerCluster } from "../server/ServerCluster.ts"
import type { ServerNode } from "../server/ServerNode.ts"
import { Scene } from "../server/scenes/Scene.ts"
import type { Topics } from "./Ledger.ts"
import type { Shell } from "./Shell.ts"

/** As long as a restore waits for its store. The simulated store has no retries, so one fault repeats a whole claim. */
const START_MS_MAX = 600_000
const BROKER = {
  "offsets.topic.num.partitions": "1",
  "transaction.state.log.num.partitions": "1",
  "log.retention.ms": "-1",
  "log.retention.check.interval.ms": "1000"
}

export class HostedCluster {
  readonly scene: Scene
  readonly nodes: ReadonlyArray<ServerNode>
  readonly flags: ReadonlyArray<string>
  /** Why the first node that exited has done so. */
  error: string | undefined
  readonly #shell: Shell

  constructor(shell: Shell, name: string, flags: ReadonlyArray<string>, count: number) {
    const readFile = (path: string): never => {
      throw new Error(`The flags name no file, but ${path} is read.`)
    }
    const { values } = resolveSettings({ flags: parse(ROOT, ["serve", ...flags]).flags, env: {}, readFile })
    const { archive, restore, holdsUpgrade } = values
    const broker = new Map([...Object.entries(BROKER), ...values.broker])
    this.#shell = shell
    this.flags = flags
    this.scene = new Scene(new ServerCluster(shell.kernel, count, broker, name))
    this.nodes = this.scene.cluster.nodes
    for (const node of this.nodes) {
      node.settings = { ...(archive && { archive }), ...(restore && { restore }), holdsUpgrade }
      node.sizes = { ...node.sizes, objectStore: (location) => shell.bucket(location) }
      node.hasTimeServer = true
      node.fileIdentity = { device: "1", inode: name, createdMs: shell.nowMs }
    }
    this.scene.cluster.onExit = (_, reason) => {
      this.error ??= reason.replaceAll(/\n\s+at .*/g, "")
    }
    shell.say(`${name}, on ${count} nodes: serve ${flags.join(" ")}`)
  }

  get address(): ReadonlyArray<string> {
    return ["-b", this.scene.cluster.bootstrap]
  }

  /** Returns whether the nodes serve clients. Their start is cut short once `isEnough`. */
  start(isEnough = (): boolean => false): boolean {
    const { cluster } = this.scene
    const hasEnded = () => cluster.serves || this.error !== undefined || isEnough()
    cluster.start()
    this.scene.until("a start ends", hasEnded, START_MS_MAX)
    for (const line of new Set([this.nodes.flatMap(({ warnings }) => [...warnings]), this.error ?? []].flat()))
      this.#shell.say(`  ${line}`)
    return cluster.serves
  }

  kill(): void {
    for (const node of this.nodes) if (node.up) node.crash("killed")
    const [error] = this.nodes.flatMap(({ errors }) => errors)
    if (error !== undefined) throw new Violation("error-logged", error)
  }

  ask<A, E>(call: (kafka: KafkaClient) => Effect.Effect<A, E, Scope.Scope>): A {
    const exit = this.#shell.runProgram(Effect.flatMap(this.scene.kafka, call), this.scene)
    if (Exit.isSuccess(exit)) return exit.value
    throw new Violation("request-failed", `${Cause.squash(exit.cause)} ${this.error ?? ""}`)
  }

  /** Does what `archive sync` asks of the node, whose admin port is not simulated. */
  trySync(): Exit.Exit<ArchiveStatus, SyncFailed> {
    const { scene } = this
    const node = this.nodes[0]!
    const sync = Effect.provideService(Context.get(node.services!, Archive)!.sync, References.MinimumLogLevel, "Error")
    return scene.ended("archive sync", scene.start(sync, scene.cluster.clientIn(node.process!)))
  }

  /** Returns the cluster's timeline. */
  sync(): string {
    const exit = this.trySync()
    if (Exit.isSuccess(exit)) return exit.value.timeline!
    throw new Violation("sync-failed", String(Cause.squash(exit.cause)))
  }

  read(): Topics {
    return this.ask(
      Effect.fnUntraced(function* (kafka) {
        const topics = new Map<string, ReadonlyArray<string>>()
        for (const name of (yield* listTopics(kafka)).map((one) => one.name!).filter((one) => !one.startsWith("__"))) {
          const start = yield* listOffset(kafka, name, 0, EARLIEST)
          const records = yield* readPartition(kafka, name, 0, start, yield* lastStableOffset(kafka, name, 0))
          topics.set(
            name,
            records.map(({ value }) => Buffer.from(value!).toString())
          )
        }
        return topics
      })
    )
  }
}
