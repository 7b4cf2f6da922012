/** A node with only its metadata, over the real WAL or over a log that the test commits manually. Tests only. */
import type { Command, CreateTopic } from "@chronik-effect/core/metadata/Command.ts"
import type { Member } from "@chronik-effect/core/raft/Entry.ts"
import { Deadlines } from "@chronik-effect/server/actor/Deadlines.ts"
import { NodeConfig } from "@chronik-effect/server/config/NodeConfig.ts"
import { type LogSink, MetadataLog } from "@chronik-effect/server/metadata/MetadataLog.ts"
import { MetadataStore } from "@chronik-effect/server/metadata/MetadataStore.ts"
import { METADATA_LOG_ID } from "@chronik-effect/server/metadata/RaftRecords.ts"
import type { CommittedEntry } from "@chronik-effect/server/metadata/RaftShell.ts"
import { makeDirectoryFormat } from "@chronik-effect/server/storage/directory/DirectoryFormat.ts"
import { FORMAT } from "@chronik-effect/server/storage/directory/NodeFile.ts"
import { Wal, type WalOptions } from "@chronik-effect/server/storage/wal/Wal.ts"
import * as WalLayer from "@chronik-effect/server/storage/wal/WalLayer.ts"
import { Context, Effect, Exit, Layer, Scope } from "effect"
import type { NodeConfigValues } from "../../src/config/NodeSettings.ts"
import { Disk } from "../../src/io/disk/Disk.ts"
import { layerAmbient } from "../Ambient.ts"
import { observedProposer } from "../storage/wal/ObservedProposer.ts"

export const CLUSTER = "test-cluster"
export const SELF: Member = { node: 1, directoryId: "directory-1" }
const DATA = "/data"

export interface MetadataNode {
  readonly store: MetadataStore["Service"]
  readonly log: MetadataLog["Service"]
  readonly wal: Wal["Service"]
  /** Blocks that the WAL has committed: one fsync each. */
  readonly blocks: () => number
  readonly close: Effect.Effect<void>
}

const SMALL: Partial<WalOptions> = { chunkBytes: 64 * 1024, segmentChunks: 2, blockBytesMax: 64 * 1024 }

export const startNode = (
  disk: Disk["Service"],
  options: {
    readonly config?: Partial<NodeConfigValues>
    readonly wal?: Partial<WalOptions>
    readonly clusterId?: string
    readonly self?: Member
    /** The other voters. Messages to them are lost, and the test scripts their messages. */
    readonly others?: ReadonlyArray<Member>
  } = {}
) =>
  Effect.gen(function* () {
    const scope = yield* Scope.make()
    let log: MetadataLog["Service"] | undefined
    let blocks = 0
    const events = observedProposer({
      committed: (n) => {
        blocks++
        for (let i = 0; i < n.count; i++) if (n.logIds[i] === METADATA_LOG_ID && n.endOffsets[i]! > 0) log?.durable()
      },
      failed: (error) => log?.failed(error),
      sealed: (sequence) => log?.sealed(sequence)
    })
    const below = Layer.mergeAll(
      WalLayer.layer({ directory: `${DATA}/wal`, durability: "durable", ...SMALL, ...options.wal }),
      NodeConfig.layer(options.config ?? {})
    ).pipe(Layer.provideMerge(Layer.mergeAll(Layer.succeed(Disk, disk), events)))
    // These tests have no `node.json`, and a directory of the newest format never changes it.
    const file = {
      format: FORMAT,
      clusterId: CLUSTER,
      nodeId: SELF.node,
      directoryId: SELF.directoryId,
      incarnation: 1
    }
    const directoryFormat = yield* Effect.provideService(makeDirectoryFormat(DATA, file), Disk, disk)
    const own = { directory: `${DATA}/metadata`, self: options.self ?? SELF, directoryFormat }
    const bootstrap = { voters: [own.self, ...(options.others ?? [])], learners: [] }
    const Log =
      options.others === undefined
        ? MetadataLog.layerSingle(own)
        : MetadataLog.layerShared({ ...own, bootstrap, network: { send: () => {} } }).pipe(
            Layer.provide(Deadlines.layer)
          )
    const all = MetadataStore.layer({ clusterId: options.clusterId ?? CLUSTER }).pipe(
      Layer.provideMerge(Log),
      Layer.provideMerge(below)
    )
    const built = yield* Effect.exit(Layer.buildWithScope(all, scope))
    if (Exit.isFailure(built)) {
      yield* Scope.close(scope, built)
      return yield* Effect.failCause(built.cause)
    }
    const context = built.value
    log = Context.get(context, MetadataLog)
    const node: MetadataNode = {
      store: Context.get(context, MetadataStore),
      log,
      wal: Context.get(context, Wal),
      blocks: () => blocks,
      close: Scope.close(scope, Exit.void)
    }
    return node
  })

/** An in-memory log. `commit` delivers the proposed commands. With `auto`, that happens immediately. */
export class ManualLog {
  auto = true
  hasSpace = true
  readonly proposed: Array<CommittedEntry> = []
  #sink: LogSink | undefined
  #committed = 0
  /** The proposals that wait for space, by ticket. */
  readonly #waiting = new Map<number, Uint8Array>()
  readonly service: MetadataLog["Service"]

  constructor() {
    this.service = MetadataLog.of({
      takeRecovered: () => ({ snapshot: undefined, entries: [] }),
      attach: (sink) => {
        this.#sink = sink
      },
      propose: (payload, ticket) => {
        if (payload.length > 1_000_000) return this.#sink?.tell({ _tag: "Rejected", ticket, reason: "too-large" })
        this.#waiting.set(ticket, payload)
        if (this.hasSpace) this.makeSpace()
      },
      withdraw: (ticket) => void this.#waiting.delete(ticket),
      waitsFor: () => undefined,
      durable: () => {},
      failed: (error) => this.#sink?.tell({ _tag: "Failed", reason: error.message }),
      sealed: () => {},
      quorum: () => ({
        leader: PARTICIPANT,
        term: 3,
        committedOffset: this.#committed,
        configuration: { voters: [PARTICIPANT], learners: [] },
        endOffsetOf: () => this.proposed.length
      }),
      saveSnapshot: () => Effect.void,
      snapshotOffset: () => 0,
      bytesSinceSnapshot: () => 0,
      endOffsetBelow: () => 0,
      keepVote: () => Effect.void
    })
  }

  commit(): void {
    const entries = this.proposed.slice(this.#committed)
    this.#committed = this.proposed.length
    if (entries.length > 0) this.#sink?.tell({ _tag: "Committed", entries })
  }

  /** Commits a command that this node did not propose. */
  inject(payload: Uint8Array): void {
    const entry = { index: this.proposed.length, payload, ticket: undefined }
    this.proposed.push(entry)
    this.#committed = this.proposed.length
    this.#sink?.tell({ _tag: "Committed", entries: [entry] })
  }

  makeSpace(): void {
    this.hasSpace = true
    for (const [ticket, payload] of this.#waiting) this.proposed.push({ index: this.proposed.length, payload, ticket })
    this.#waiting.clear()
    if (this.auto) queueMicrotask(() => this.auto && this.commit())
  }
}

export const layerManual = (
  log: ManualLog,
  config: Partial<NodeConfigValues> = {}
): Layer.Layer<MetadataStore | NodeConfig, unknown> =>
  MetadataStore.layer({ clusterId: CLUSTER }).pipe(
    Layer.provide([Layer.succeed(MetadataLog, log.service), layerAmbient]),
    Layer.provideMerge(NodeConfig.layer(config))
  )

/** Its directory id has Kafka's format. */
const PARTICIPANT: Member = { node: 1, directoryId: "AAAAAAAAAAAAAAAAAAAAAQ" }

export const topicId = (n: number): string => `${String(n).padStart(20, "0")}AA`

export const creation = (name: string, n: number, partitions = 1): CreateTopic => ({
  _tag: "CreateTopic",
  name,
  topicId: topicId(n),
  internal: false,
  partitions: Array.from({ length: partitions }, () => ({ replicas: [1], isr: [1], leader: 1 })),
  configs: []
})

export const registration = (nodeId = 1, incarnation = 1): Command => ({
  _tag: "RegisterNode",
  nodeId,
  incarnation,
  directoryId: "directory",
  endpoints: [{ listener: "PLAINTEXT", host: "127.0.0.1", port: 9092, securityProtocol: "PLAINTEXT" }],
  rack: null
})
