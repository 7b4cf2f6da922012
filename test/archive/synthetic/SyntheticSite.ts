/** A bucket with a synthetic tier, and the data directory of the standalone node that owns it. Changes `process.env`. */
import assert from "node:assert/strict"
import { rmSync } from "node:fs"
import { PAGED_FORMAT } from "@chronik-effect/core/archive/Format.ts"
import { formatEntryName, parseEntryName, spareOf } from "@chronik-effect/core/archive/Names.ts"
import { commitOwnership, ownershipsOf } from "@chronik-effect/server/archive/journal/Ownership.ts"
import { Archive } from "@chronik-effect/server/archive/service/Archive.ts"
import { layerLogging } from "@chronik-effect/server/config/Logging.ts"
import { defaultNodeConfig, NodeConfig } from "@chronik-effect/server/config/NodeConfig.ts"
import { MetadataStore } from "@chronik-effect/server/metadata/MetadataStore.ts"
import { layerStandaloneNode } from "@chronik-effect/server/Standalone.ts"
import { loadCatalog, writeEntry } from "@chronik-effect/transfer/archive/Journal.ts"
import { openStore } from "@chronik-effect/transfer/objects/Open.ts"
import { Context, Effect, Exit, Layer, Scope } from "effect"
import { type S3Server, startS3Server } from "../../../packages/transfer/test/objects/S3Server.ts"
import { freePort, temporaryDirectory } from "../../support/BrokerProcess.ts"
import { Peer } from "../../support/raw/Peer.ts"
import { createTopic, type Topic } from "../../support/raw/Requests.ts"
import { TIERED } from "../TieredNode.ts"
import { SyntheticBucket } from "./SyntheticBucket.ts"
import { SyntheticTier, type TierShape } from "./SyntheticTier.ts"

const PREFIX = "large"
/** The tier's point has expired, so that the first sweep has work. */
const POINT_AGE_MS = 8 * 86_400_000

export interface SyntheticSite extends AsyncDisposable {
  readonly server: S3Server
  readonly bucket: SyntheticBucket
  readonly tier: SyntheticTier
  readonly topic: Topic
  /** The value for `--archive`. */
  readonly location: string
  /** Its logs are empty, so the first start moves them to the tier's end. */
  readonly dataDir: string
}

/** Replaces the node's journal with one point that has the tier. */
const plant = Effect.fnUntraced(function* (
  metadata: MetadataStore["Service"],
  server: S3Server,
  { topicId }: Topic,
  shape: TierShape
) {
  const store = yield* openStore(server.location(PREFIX), server.environment)
  const before = ownershipsOf(metadata.image())[0]!
  const [{ timeline }, last] = [before, parseEntryName(before.head!)!]
  const { state } = (yield* loadCatalog(store, timeline, last)).catalog
  const timeMs = Date.now() - POINT_AGE_MS
  const tier = new SyntheticTier(timeline, shape, timeMs)
  const head = formatEntryName({ ...last, sequence: tier.endSequence, timeMs, isSharded: true })
  const names = Array.from({ length: shape.partitions }, (_, partition) => ({ topicId, partition, startOffset: 0 }))
  const logs = names.map((name) => ({ ...name, extents: tier.root(name.partition) }))
  for (const key of server.objects.keys()) if (/\/(journal|checkpoints)\//.test(key)) server.objects.delete(key)
  const entry = { name: head, packsFrom: tier.endSequence + 1, logs: [] }
  for (const copy of [timeline, spareOf(timeline)]) {
    yield* writeEntry(store, PAGED_FORMAT, copy, "journal", entry)
    yield* writeEntry(store, PAGED_FORMAT, copy, "checkpoints", { ...entry, state, logs })
  }
  yield* commitOwnership(metadata, before, { ...before, head, isSharded: true })
  const end = { endOffset: tier.endOffset, timeline, epoch: 0 }
  const tiers = names.map((name) => ({ ...name, leaderEpoch: 0, end }))
  assert.equal((yield* metadata.propose({ _tag: "AdvanceTiers", tiers, archiver: null }))._tag, "Applied")
  return tier
}, Effect.scoped)

/** `configs` are those of the topic `ledger`. By default, it keeps all records, and none on disk. */
export const makeSyntheticSite = async (
  shape: TierShape,
  configs: Readonly<Record<string, string>> = {}
): Promise<SyntheticSite> => {
  const server = await startS3Server(await freePort())
  Object.assign(process.env, server.environment)
  const [dataDir, location, kafkaPort] = [temporaryDirectory(), server.location(PREFIX), await freePort()]
  const broker = new Map([["archive.lag.max.ms", "3600000"]])
  const values = { ...defaultNodeConfig, kafkaPort, dataDir, broker, archive: location }
  const node = Layer.unwrap(Effect.map(NodeConfig, (config) => layerStandaloneNode(config))).pipe(
    Layer.provideMerge(NodeConfig.layer(values)),
    Layer.provide(layerLogging({ ...values, logLevel: "error" }))
  )
  const scope = Scope.makeUnsafe()
  try {
    const services = await Effect.runPromise(Scope.provide(Layer.build(node), scope))
    using peer = await Peer.connect(kafkaPort)
    const topic = await createTopic(peer, "ledger", { ...TIERED, ...configs }, shape.partitions)
    await Effect.runPromise(Context.get(services, Archive)!.sync)
    const tier = await Effect.runPromise(plant(Context.get(services, MetadataStore), server, topic, shape))
    const bucket = new SyntheticBucket(server, PREFIX, tier)
    const dispose = () => server.close().then(() => rmSync(dataDir, { recursive: true, force: true }))
    return { server, bucket, tier, topic, location, dataDir, [Symbol.asyncDispose]: dispose }
  } finally {
    // After a success, the node would write a last point.
    await Effect.runPromise(Scope.close(scope, Exit.interrupt()))
  }
}
