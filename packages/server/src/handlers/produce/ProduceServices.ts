/** The services of the handlers that append batches, as plain values for use in a socket callback. */

import { EarlyBatches } from "@chronik-effect/core/log/EarlyBatches.ts"
import type { MetadataImage } from "@chronik-effect/core/metadata/MetadataImage.ts"
import { Sender } from "@chronik-effect/core/proposer/Sender.ts"
import { Effect } from "effect"
import { AccessControl } from "../../access/AccessControl.ts"
import type { Audit } from "../../access/Audit.ts"
import { Deadlines } from "../../actor/Deadlines.ts"
import { WallClock } from "../../actor/WallClock.ts"
import { Archive, type ArchiveService } from "../../archive/service/Archive.ts"
import { TransactionVerification } from "../../coordinator/TransactionVerification.ts"
import { CodecPool } from "../../io/threads/CodecPool.ts"
import type { CodecRunner } from "../../io/threads/CodecThread.ts"
import { MetadataStore } from "../../metadata/MetadataStore.ts"
import { RegistryPort } from "../../network/RegistryPort.ts"
import type { Connection } from "../../network/RequestHandler.ts"
import { type MeasureSet, Measures } from "../../observe/Measures.ts"
import { FlightRecorder, type Recorder } from "../../observe/Recorder.ts"
import { ClientQuotas } from "../../quota/ClientQuotas.ts"
import { BatchProposer } from "../../replication/BatchProposer.ts"
import { Partitions } from "../../replication/Partitions.ts"
import { makeRecordAccess, type RecordAccess } from "../access/RecordAccess.ts"
import { type CurrentLeaders, makeCurrentLeaders } from "../request/CurrentLeaders.ts"
import { type CatchUp, makeCatchUp } from "../request/MetadataCatchUp.ts"
import { type ExpiryCheck, makeExpiryCheck } from "./ExpiredOnArrival.ts"

export interface ProduceServices {
  readonly archive: ArchiveService | undefined
  readonly partitions: Partitions["Service"]
  readonly early: EarlyBatches
  readonly verification: TransactionVerification["Service"]
  readonly runFork: (effect: Effect.Effect<void>) => void
  readonly proposer: BatchProposer["Service"]
  readonly senderOf: (connection: Connection) => Sender
  readonly codecs: CodecRunner
  readonly deadlines: Deadlines["Service"]
  readonly recorder: Recorder
  readonly measures: MeasureSet
  readonly quotas: ClientQuotas["Service"]
  readonly image: () => MetadataImage
  readonly leadersFor: (listener: string) => CurrentLeaders
  readonly nowMillis: () => number
  readonly catchUp: CatchUp
  readonly checkExpiry: ExpiryCheck
  readonly access: RecordAccess | undefined
  readonly audit: Audit | undefined
  readonly registry: RegistryPort | undefined
}

export const makeProduceServices = Effect.gen(function* () {
  const scope = yield* Effect.scope
  const runFork = Effect.runForkWith(yield* Effect.context<never>())
  const senders = new WeakMap<Connection, Sender>()
  const senderOf = (connection: Connection): Sender =>
    senders.get(connection) ?? senders.set(connection, new Sender()).get(connection)!
  const services: ProduceServices = {
    partitions: yield* Partitions,
    early: new EarlyBatches(),
    verification: yield* TransactionVerification,
    runFork: (effect) => void runFork(Effect.forkIn(effect, scope)),
    proposer: yield* BatchProposer,
    senderOf,
    codecs: yield* CodecPool,
    deadlines: yield* Deadlines,
    recorder: yield* FlightRecorder,
    measures: yield* Measures,
    quotas: yield* ClientQuotas,
    image: (yield* MetadataStore).image,
    leadersFor: yield* makeCurrentLeaders,
    nowMillis: (yield* WallClock).stampMs,
    catchUp: yield* makeCatchUp,
    checkExpiry: yield* makeExpiryCheck,
    access: yield* makeRecordAccess,
    audit: (yield* AccessControl).audit,
    archive: yield* Archive,
    registry: yield* RegistryPort
  }
  return services
})
