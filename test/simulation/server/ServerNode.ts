/**
 * One node of the simulated cluster, across restarts: the real server layers on a simulated host.
 *
 * A crash drops the process immediately, with everything that was not synced, and the next start finds what the disk
 * kept. A node that fails by itself (its disk fails, its log is full) exits as the real process does, and is restarted.
 */

import type { Prng } from "@chronik-effect/core/base/Prng.ts"
import { ClusterTiming } from "@chronik-effect/server/actor/ClusterTiming.ts"
import type { WallClock } from "@chronik-effect/server/actor/WallClock.ts"
import * as archiveCode from "@chronik-effect/server/archive/ArchiveLayer.ts"
import type { Archive } from "@chronik-effect/server/archive/service/Archive.ts"
import { Tuning } from "@chronik-effect/server/archive/service/Tuning.ts"
import { type Lifecycle, layerClusterNode, makeLifecycle } from "@chronik-effect/server/Cluster.ts"
import type { Upgrade } from "@chronik-effect/server/cluster/Upgrade.ts"
import { LogLevels, make as makeLogLevels } from "@chronik-effect/server/config/LogLevels.ts"
import { NodeConfig, type NodeConfigShape } from "@chronik-effect/server/config/NodeConfig.ts"
import type { NodeConfigValues, PeerSetting } from "@chronik-effect/server/config/NodeSettings.ts"
import { Release } from "@chronik-effect/server/config/Release.ts"
import type { GroupCoordinator } from "@chronik-effect/server/coordinator/GroupCoordinator.ts"
import type { TransactionCoordinator } from "@chronik-effect/server/coordinator/TransactionCoordinator.ts"
import { Disk, type FileIdentity } from "@chronik-effect/server/io/disk/Disk.ts"
import type { Platform } from "@chronik-effect/server/Layers.ts"
import type { StoredState } from "@chronik-effect/server/memory/StoredState.ts"
import type { MetadataLog } from "@chronik-effect/server/metadata/MetadataLog.ts"
import type { MetadataStore } from "@chronik-effect/server/metadata/MetadataStore.ts"
import type { KafkaListener } from "@chronik-effect/server/network/KafkaListener.ts"
import type { Observability } from "@chronik-effect/server/observe/Observability.ts"
import type { Partitions } from "@chronik-effect/server/replication/Partitions.ts"
import * as restoreCode from "@chronik-effect/server/restore/Startup.ts"
import { layerStandaloneNode } from "@chronik-effect/server/Standalone.ts"
import { Started } from "@chronik-effect/server/Started.ts"
import type { ShareGroups } from "@chronik-effect/server/share/ShareGroups.ts"
import type { LogCleaner } from "@chronik-effect/server/storage/cleaning/LogCleaner.ts"
import type { Retention } from "@chronik-effect/server/storage/cleaning/Retention.ts"
import type { Flusher } from "@chronik-effect/server/storage/flush/Flusher.ts"
import type { Wal } from "@chronik-effect/server/storage/wal/Wal.ts"
import { Cause, Context, Deferred, Effect, Exit, Fiber, Layer, Logger, Scope } from "effect"
import { type Loss, SimulatedDisk } from "../../durability/SimulatedDisk.ts"
import type { Kernel } from "../kernel/Kernel.ts"
import type { MachineDisk } from "./MachineDisk.ts"
import { SimProcess } from "./SimProcess.ts"
import { addressOf, type SimTcpNetwork } from "./SimTcpNetwork.ts"

export const KAFKA_PORT = 9092
export const PEER_PORT = 9093
const KIB = 1024
/** The interval at which a stopped node checks whether its disk calls have finished. */
const LAST_CALLS_MS = 1

/** Small, so that short runs seal, flush and recycle segments. */
export const WAL = { chunkBytes: 64 * KIB, segmentChunks: 4, blockBytesMax: 16 * KIB, metadataReserveBytes: 8 * KIB }

/** About one client batch in four is larger. */
const PLACED_BYTES_MIN = 180

export interface NodeParts {
  readonly kernel: Kernel
  readonly network: SimTcpNetwork
  readonly node: number
  readonly site?: string
  readonly peers: ReadonlyArray<PeerSetting> | undefined
  readonly broker: ReadonlyMap<string, string>
  readonly disk: SimulatedDisk
  readonly clockRate: number
  readonly machineDisk: MachineDisk
  /** Called when the node exits by itself. */
  readonly onEnd: (reason: string) => void
  /** Called when the node logs an error. */
  readonly onError: (message: string) => void
}

/** The services of a node that the checkers inspect. */
export type Services =
  | Started
  | Archive
  | Observability
  | MetadataLog
  | MetadataStore
  | Partitions
  | Wal
  | Flusher
  | LogCleaner
  | NodeConfig
  | Retention
  | WallClock
  | KafkaListener
  | ShareGroups
  | StoredState
  | Upgrade
  | GroupCoordinator
  | TransactionCoordinator

export class ServerNode {
  readonly node: number
  process: SimProcess | undefined
  disk: SimulatedDisk
  /** Set once the node is ready. */
  services: Context.Context<Services> | undefined
  lives = 0
  /** The number of disks that the node has lost. */
  wipes = 0
  /** Whether the host is gone or the node was removed, so that it is never started again. */
  retired = false
  /** The logged errors, across restarts. */
  readonly errors: Array<string> = []
  /** Whether the disk was replaced by a snapshot. */
  restored = false
  readonly warnings = new Set<string>()
  /** The lines that were logged at the level INFO. */
  readonly notes = new Set<string>()
  /** The logged warnings that a data directory went back in time, across restarts. */
  readonly suspicions: Array<string> = []
  /** Settings for the next start, which override the usual ones. */
  settings: Partial<NodeConfigValues> = {}
  /** Broker configs of this node alone, for the next start. */
  configs: ReadonlyMap<string, string> = new Map()
  /** The storage sizes and the object store for the next start. With `lastRunMillis`, the node stores its clock's jumps. */
  sizes: Pick<Platform, "wal" | "directBytesMin" | "objectStore" | "lastRunMillis"> = {
    wal: WAL,
    directBytesMin: PLACED_BYTES_MIN
  }
  /** What the file system says about the data directory. */
  fileIdentity: FileIdentity | undefined
  /** The release of the next start. */
  release: Release = Release.defaultValue()
  archiveTuning: Tuning = Tuning.defaultValue()
  raftTiming: ClusterTiming["raft"] = ClusterTiming.defaultValue().raft
  /** The amount by which the host's wall clock is off at the next start. */
  wallOffsetMs = 0
  /** Otherwise each start adds up to 17 minutes to that amount. */
  hasTimeServer = false
  readonly #parts: NodeParts
  readonly #random: Prng
  #scope: Scope.Closeable | undefined
  #life: Lifecycle | undefined
  #start: Fiber.Fiber<Context.Context<Services>, unknown> | undefined
  #watch: Fiber.Fiber<string> | undefined

  constructor(parts: NodeParts) {
    this.#parts = parts
    this.node = parts.node
    this.disk = parts.disk
    this.#random = parts.kernel.stream(`${parts.site ?? ""}node ${parts.node}`)
  }

  get up(): boolean {
    return this.process !== undefined
  }

  get paused(): boolean {
    return this.process?.paused === true
  }

  start(): void {
    if (this.retired) return
    const { kernel, network, clockRate } = this.#parts
    const process = new SimProcess(kernel, { machine: this.node, random: this.#random.fork(), clockRate })
    process.wallOffsetMs = this.wallOffsetMs
    if (this.hasTimeServer) process.wallOffsetMs += Math.round(kernel.nowMs() - process.nowMicros() / 1_000)
    const life = makeLifecycle()
    const scope = Scope.makeUnsafe()
    this.lives++
    this.process = process
    this.#life = life
    this.#scope = scope
    network.powered(this.node)
    this.#parts.machineDisk.serve(this.disk, process)
    kernel.trace(this.node, () => `starts, incarnation ${this.lives}`)
    process.call(() => {
      const built = Layer.build(this.#layer(life)).pipe(Scope.provide(scope))
      this.#start = this.#parts.network.run(process, built)
      this.#start.addObserver((exit) => {
        if (!process.alive || this.#start === undefined) return
        if (Exit.isFailure(exit)) return this.#ended(`did not start: ${Cause.pretty(exit.cause)}`)
        kernel.trace(this.node, () => "serves")
        this.services = exit.value
        const { failure } = Context.get(exit.value, Started)
        this.#watch = this.#parts.network.run(process, Effect.raceFirst(failure, Deferred.await(life.rejected)))
        this.#watch.addObserver((end) => {
          if (process.alive && Exit.isSuccess(end)) this.#ended(end.value)
        })
      })
    })
  }

  #layer(life: Lifecycle): Layer.Layer<Services, unknown> {
    const { node, peers, broker, kernel } = this.#parts
    const values: Partial<NodeConfigValues> = {
      nodeId: node,
      dataDir: "/data",
      host: addressOf(node),
      kafkaPort: KAFKA_PORT,
      broker: new Map([...broker, ...this.configs]),
      ...(peers === undefined ? {} : { peers, clusterSecret: new TextEncoder().encode("simulated") }),
      ...this.settings
    }
    const ground: Platform = {
      disk: Layer.succeed(
        Disk,
        this.fileIdentity ? { ...this.disk.service, identify: () => this.fileIdentity } : this.disk.service
      ),
      locks: false,
      memoryBytes: 1024 * KIB * KIB,
      descriptors: undefined,
      restoreCode,
      archiveCode,
      ...this.sizes
    }
    const lines = Logger.make<unknown, void>(({ logLevel, message }) => {
      if (String(message).includes("restored from a snapshot")) this.suspicions.push(String(message))
      if (logLevel === "Info") this.notes.add(String(message))
      if (logLevel === "Warn") this.warnings.add(String(message))
      if (logLevel === "Error") {
        this.errors.push(String(message))
        this.#parts.onError(String(message))
      }
      // Stack frames depend on how the modules were loaded, so they are left out of the trace.
      kernel.trace(node, () =>
        `${logLevel}: ${Array.isArray(message) ? message.join(" ") : message}`.replace(/\n\s+at .*/g, "")
      )
    })
    const replicas = { loadBatchesMin: kernel.options.loadBatchesMin }
    const timing = { ...ClusterTiming.defaultValue(), raft: this.raftTiming, replicas }
    const layerOf = (
      config: NodeConfigShape
    ): Layer.Layer<Exclude<Services, NodeConfig>, unknown, NodeConfig | LogLevels> =>
      config.peers === undefined ? layerStandaloneNode(config, ground) : layerClusterNode(config, life, ground)
    return Layer.unwrap(Effect.map(NodeConfig, layerOf)).pipe(
      Layer.provideMerge(NodeConfig.layer(values)),
      Layer.provide(Layer.succeedContext(Context.add(Context.make(ClusterTiming, timing), Tuning, this.archiveTuning))),
      Layer.provide(Layer.succeed(Release, this.release)),
      Layer.provide(Layer.mergeAll(Logger.layer([lines]), Layer.succeed(LogLevels, makeLogLevels("info"))))
    )
  }

  #ended(reason: string): void {
    this.#parts.kernel.trace(this.node, () => `exits: ${reason}`)
    this.#drop("killed", true)
    this.#parts.onEnd(reason)
  }

  /** Crashes the node. `loss` decides what the disk keeps. With `killed`, only the process dies. */
  crash(loss: Loss): void {
    this.#parts.kernel.trace(this.node, () => `crashes: ${loss}`)
    this.#drop(loss, loss === "killed")
  }

  /** Gives the node an empty disk for its next start. The node must be down. */
  wipe(): void {
    this.wipes++
    this.disk = new SimulatedDisk(this.#random.uint32())
  }

  /** Replaces the disk with a snapshot. The node must be down. */
  restore(snapshot: SimulatedDisk): void {
    this.restored = true
    this.disk = snapshot
  }

  #drop(loss: Loss, power: boolean): void {
    const process = this.process!
    this.#parts.network.died(process, power)
    process.die()
    this.process = undefined
    this.services = undefined
    this.#scope = undefined
    this.disk = this.disk.crash(loss, this.#random.uint32())
  }

  /**
   * Stops the node gracefully, as after SIGTERM. Calls `stopped` with the resources that the process still holds, which
   * should be none.
   */
  stop(stopped: (left: Left) => void): void {
    const process = this.process!
    const scope = this.#scope!
    process.call(() => {
      this.#watch?.interruptUnsafe()
      const start = this.services === undefined ? this.#start : undefined
      this.#start = undefined
      const leave = start === undefined ? this.#life!.leave(1_000) : Fiber.interrupt(start)
      this.#parts.network.run(process, Effect.andThen(leave, Scope.close(scope, Exit.void))).addObserver(() => {
        const look = (): void => {
          if (process.diskCalls === 0) return stopped(this.#left(process))
          this.#parts.kernel.after(LAST_CALLS_MS, "last calls", look)
        }
        // The last fiber calls the observer, so let the work that it deferred run first.
        process.nextRound(() => process.nextRound(look))
      })
    })
  }

  #left(process: SimProcess): Left {
    return {
      fibers: [...process.fibers.values()],
      owed: process.owed,
      sockets: this.#parts.network.openSockets(process)
    }
  }
}

/** The resources that a process still holds after a graceful stop. */
export interface Left {
  /** The leaked fibers, with their origins if `FIBER_ORIGINS` is set. */
  readonly fibers: ReadonlyArray<string>
  readonly owed: number
  /** The remote ends of the open sockets. */
  readonly sockets: ReadonlyArray<string>
}
