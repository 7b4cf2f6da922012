/** A producer's requests to one broker. Each request has the next batch of every lane that the broker leads. */

import { ProduceApi } from "@chronik-effect/core/protocol/messages/00_Produce.ts"
import * as Effect from "effect/Effect"
import { ClientError, errorFor } from "../connection/ClientError.ts"
import { type BrokerAddress, keyOf } from "../connection/ClientOptions.ts"
import type { Connection } from "../connection/Connection.ts"
import { type KafkaClient, partitionIn } from "../connection/KafkaClient.ts"
import { asLeader, inRole, SILENT_MS } from "../connection/Silence.ts"
import { BATCHES_MAX, type Batch, type Lane, type Moment } from "./Lane.ts"
import type { Acks } from "./Produce.ts"
import { type Addressed, REQUEST_BYTES, writeBatches } from "./ProduceRequests.ts"

/** What a link needs from its producer. */
export interface LinkHost {
  readonly client: KafkaClient
  readonly acks: Acks
  readonly moment: () => Moment
  readonly fork: (task: Effect.Effect<unknown>) => void
  /** Settles the records that have an outcome, and looks for more to send. */
  readonly changed: () => void
  /** Takes what was thrown while a lane formed a batch. */
  readonly onDefect: (lane: Lane, defect: unknown) => void
  /** Returns the id of the lane's topic, unless nothing may be sent to it. */
  readonly topicIdOf: (lane: Lane) => string | undefined
  /** The connection of each lane's last batch, and how many requests had been written before it. */
  readonly lastWrites: WeakMap<Lane, { connection: Connection; turn: number }>
}

interface Sent extends Addressed {
  readonly lane: Lane
  readonly batch: Batch
  /** Whether the batch has gone to its partition's next leader, so that this response no longer counts. */
  isGivenUp: boolean
}

/** How often the link looks for new leaders while its broker is silent. */
const WATCH_MS = 250

export class LeaderLink {
  /** The lanes that have a batch for this broker. The producer fills it before each `send`. */
  lanes: Array<Lane> = []
  readonly #host: LinkHost
  readonly #broker: BrokerAddress
  readonly #address: string
  #connection: Connection | undefined
  /** Whether the link waits for its connection, or for a re-authentication. */
  #isHeld = false
  readonly #requests = new Set<ReadonlyArray<Sent>>()
  #isWatching = false
  #turn = 0
  /** Whether a lane was left out because all requests were in use. */
  #isBehind = false

  constructor(host: LinkHost, broker: BrokerAddress) {
    this.#host = host
    this.#broker = broker
    this.#address = keyOf(broker)
  }

  send(): void {
    if (this.#isHeld || this.lanes.length === 0) return
    const connection = this.#connection
    this.#isHeld = true
    if (connection?.isOpen !== true) return this.#host.fork(this.#connect())
    let isLate = false
    // A batch is formed in the same step as its write, so that a record can be withdrawn until then.
    connection.whenAuthenticated(() => {
      this.#isHeld = false
      if (connection.isOpen) this.#writeAll(connection)
      else if (isLate) this.#host.fork(this.#failWith(connection.closed))
      if (isLate) this.#host.changed()
    })
    isLate = true
  }

  #connect(): Effect.Effect<void> {
    const role = { _tag: "Leader", address: this.#address, places: () => this.lanes } as const
    const connected = Effect.flatMap(inRole(role, this.#host.client.advertised(this.#broker)), (connection) => {
      this.#connection = connection
      const version = connection.versionOf(ProduceApi)
      return version instanceof ClientError ? version : Effect.void
    })
    return this.#failWith(connected)
  }

  /** Holds the link during `attempt`, and passes its error to the lanes that wait. */
  #failWith(attempt: Effect.Effect<void, ClientError>): Effect.Effect<void> {
    const { moment } = this.#host
    const sinceMs = moment().nowMs
    this.#isHeld = true
    return Effect.map(Effect.result(attempt), (result) => {
      this.#isHeld = false
      if (result._tag === "Success") return
      this.#connection = undefined
      for (const lane of this.lanes) if (lane.inFlight === 0) lane.blocked(result.failure, sinceMs, moment())
    })
  }

  #writeAll(connection: Connection): void {
    const { lastWrites, topicIdOf, onDefect } = this.#host
    const moment = this.#host.moment()
    // Batches on two connections could overtake each other.
    const isReady = (lane: Lane): boolean =>
      lane.canSend(moment.nowMs) && (lane.inFlight === 0 || lastWrites.get(lane)!.connection === connection)
    const queue = this.lanes
    this.lanes = []
    if (this.#isBehind) queue.sort((a, b) => (lastWrites.get(a)?.turn ?? -1) - (lastWrites.get(b)?.turn ?? -1))
    let at = 0
    while (at < queue.length && this.#requests.size < BATCHES_MAX && connection.isOpen) {
      const sent: Array<Sent> = []
      for (let size = 0; at < queue.length && size < REQUEST_BYTES; at++) {
        const lane = queue[at]!
        const topicId = topicIdOf(lane)
        if (topicId === undefined || !isReady(lane)) continue
        try {
          const batch = lane.next(moment)
          sent.push({
            topic: lane.topic,
            topicId,
            partition: lane.partition,
            bytes: batch.bytes,
            lane,
            batch,
            isGivenUp: false
          })
          lastWrites.set(lane, { connection, turn: this.#turn })
          size += batch.bytes.length
        } catch (defect) {
          onDefect(lane, defect)
        }
      }
      if (sent.length > 0) this.#write(connection, sent)
      for (const { lane } of sent) if (isReady(lane)) queue.push(lane)
    }
    this.#isBehind = at < queue.length
  }

  #write(connection: Connection, sent: ReadonlyArray<Sent>): void {
    const { client, acks, moment, changed } = this.#host
    this.#requests.add(sent)
    this.#turn++
    const delivery = { acks, timeoutMs: client.timeoutMs, role: asLeader(this.#address, sent) }
    writeBatches(connection, sent, delivery, (results) => {
      this.#requests.delete(sent)
      const now = moment()
      for (let at = 0; at < sent.length; at++) {
        const { lane, batch, isGivenUp } = sent[at]!
        if (isGivenUp) continue
        const result = results[at]!
        if (result instanceof ClientError) lane.failed(batch, result, now)
        else lane.stored(batch, result, now)
      }
      changed()
    })
    if (!this.#isWatching) this.#host.fork(this.#watch())
  }

  /**
   * Applies `Silence.ts` to each batch. The connection asks the cluster about a silent broker, but keeps a request for
   * as long as that broker leads any of its partitions.
   */
  #watch(): Effect.Effect<void> {
    this.#isWatching = true
    const silentMs = (): number => this.#connection?.silentMs ?? 0
    return Effect.gen({ self: this }, function* () {
      while (this.#requests.size > 0) {
        yield* Effect.sleep(Math.max(WATCH_MS, SILENT_MS - silentMs()))
        if (silentMs() >= SILENT_MS) this.#giveUpMoved()
      }
      this.#isWatching = false
    })
  }

  #giveUpMoved(): void {
    const { client, moment, changed } = this.#host
    const error = errorFor({ _tag: "broker-timeout", address: this.#address })
    for (const one of [...this.#requests].flat()) {
      const placements = client.cachedPlacements([one.topic])
      const leaderId = placements && partitionIn(placements, one)?.leaderId
      const leader = placements?.brokers.find(({ nodeId }) => nodeId === leaderId)
      if (one.isGivenUp || leader === undefined || keyOf(client.reach(leader)) === this.#address) continue
      one.isGivenUp = true
      one.lane.failed(one.batch, error, moment())
    }
    // The lanes that wait for a free request may have other leaders too.
    changed()
  }
}
