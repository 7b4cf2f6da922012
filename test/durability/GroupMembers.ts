/**
 * Members of consumer groups as users write them, by two unmodified clients, that live through the death of their broker.
 *
 * A member commits what it consumes, batch by batch or every few milliseconds, through its owner, who so learns what was
 * acknowledged.
 * kafkajs goes on by itself when the broker comes back, mostly; the other client ends its stream. Then the member makes a new one.
 * Each keeps its last lines of log, to be shown when something hangs.
 */
import { Consumer } from "@platformatic/kafka"
import { Kafka, logLevel } from "kafkajs"
import { kafkaJsSpinGuard } from "../support/KafkaJsSpin.ts"

/**
 * Whoever is gone without a word is missed after this time: so is a client that asks for a new member id after its broker's
 * death, as both of these do, and its group is whole again no sooner than the session of its old id ends.
 */
const SESSION_MS = 1_000
const REBALANCE_MS = 4_000
const HEARTBEAT_MS = 200
const WAIT_MS = 200
const REQUEST_MS = 5_000
const COMMIT_EVERY_MS = 20
const LOG_LINES_MAX = 400
const RESTART_MS = 50
const GROUP_EVENTS = [
  "consumer:group:join",
  "consumer:group:leave",
  "consumer:group:rejoin",
  "consumer:group:rebalance"
] as const

export interface MemberEvents {
  /** Runs `commit`, which succeeds when the broker has acknowledged it. */
  readonly committing: (
    groupId: string,
    partition: number,
    offset: number,
    commit: () => Promise<unknown>
  ) => Promise<void>
}

export interface MemberParts {
  readonly name: string
  /** Several with commas. */
  readonly bootstrap: string
  readonly groupId: string
  readonly topic: string
  readonly events: MemberEvents
}

export interface GroupMember {
  readonly name: string
  readonly groupId: string
  readonly log: ReadonlyArray<string>
  /** Leaves the group; completes when the client says that it is gone. */
  readonly stop: () => Promise<void>
}

/** What is said of each connection and each successful answer would push out the line that says why a client gave up. */
const NOISE = /^Connection (Disc|disc|Conn|Request |Response (Fetch|Heartbeat|OffsetCommit|Metadata)\b(?!.*"error"))/

class Log {
  readonly lines: Array<string> = []

  note(line: string): void {
    if (NOISE.test(line)) return
    this.lines.push(`${new Date().toISOString().slice(14, 23)} ${line}`)
    if (this.lines.length > LOG_LINES_MAX) this.lines.splice(0, LOG_LINES_MAX / 4)
  }
}

export const kafkaJsMember = (parts: MemberParts): GroupMember => {
  const { name, groupId } = parts
  const log = new Log()
  const stopping = Promise.withResolvers<void>()
  let stopped = false
  const live = async (): Promise<void> => {
    const consumer = kafkaJsConsumer(parts, log)
    const crashed = new Promise<void>((resolve) => {
      consumer.on(consumer.events.CRASH, ({ payload }) => {
        log.note(`crash ${payload.error.message}, ${payload.restart ? "goes on" : "is over"}`)
        // A commit of a generation that is over ends this client for good, whatever `retry` says: its user starts it again.
        if (!payload.restart) resolve()
      })
    })
    try {
      // A consumer that is told to disconnect before it has run would start afterwards.
      await startKafkaJs(consumer, parts)
      await Promise.race([crashed, stopping.promise])
    } catch (failure) {
      log.note(`start failed: ${String(failure)}`)
    }
    log.note("---- disconnect")
    await consumer.disconnect()
    log.note("---- disconnected")
  }
  const running = (async () => {
    while (!stopped) {
      await live()
      if (!stopped) await new Promise((next) => setTimeout(next, RESTART_MS))
    }
  })()
  return {
    name,
    groupId,
    log: log.lines,
    stop: async () => {
      log.note("---- stop")
      stopped = true
      stopping.resolve()
      await running
    }
  }
}

const kafkaJsConsumer = ({ name, bootstrap, groupId }: MemberParts, log: Log) => {
  const endSpin = kafkaJsSpinGuard()
  const retry = { initialRetryTime: 20, maxRetryTime: 200, retries: 50 }
  const kafka = new Kafka({
    clientId: name,
    brokers: bootstrap.split(","),
    connectionTimeout: 1_000,
    requestTimeout: REQUEST_MS,
    retry,
    logLevel: logLevel.DEBUG,
    logCreator:
      () =>
      ({ namespace, log: { message, timestamp, logger, stack, ...rest } }) => {
        endSpin(message)
        const { size, data, payload, ...shown } = rest as Record<string, unknown>
        log.note(`${namespace} ${message} ${JSON.stringify(shown).slice(0, 300)}`)
      }
  })
  return kafka.consumer({
    groupId,
    sessionTimeout: SESSION_MS,
    rebalanceTimeout: REBALANCE_MS,
    heartbeatInterval: HEARTBEAT_MS,
    maxWaitTimeInMs: WAIT_MS,
    retry
  })
}

const startKafkaJs = async (
  consumer: ReturnType<typeof kafkaJsConsumer>,
  { groupId, topic, events }: MemberParts
): Promise<void> => {
  // The client's own kind of integer, whatever its types say.
  const acknowledged = new Map<number, number>()
  consumer.on(consumer.events.COMMIT_OFFSETS, ({ payload }) => {
    for (const one of payload.topics.flatMap(({ partitions }) => partitions))
      acknowledged.set(one.partition, Number(one.offset))
  })
  await consumer.connect()
  await consumer.subscribe({ topics: [topic], fromBeginning: true })
  await consumer.run({
    autoCommit: false,
    eachBatch: async ({ batch, heartbeat }) => {
      const { partition } = batch
      const offset = Number(batch.lastOffset()) + 1
      await events.committing(groupId, partition, offset, async () => {
        await consumer.commitOffsets([{ topic, partition, offset: String(offset) }])
        // A consumer that stops meanwhile gives its commit up without a word.
        if (acknowledged.get(partition) !== offset) throw new Error(`Nobody acknowledged the commit of ${offset}`)
      })
      await heartbeat()
    }
  })
}

export const platformaticMember = (parts: MemberParts): GroupMember => {
  const { name, groupId, topic } = parts
  const log = new Log()
  let stopped = false
  let end = async (): Promise<void> => {}
  const live = async (): Promise<void> => {
    const consumer = platformaticConsumer(parts, log)
    try {
      const stream = await consumer.consume({
        topics: [topic],
        mode: "committed",
        fallbackMode: "earliest",
        autocommit: false,
        maxWaitTime: WAIT_MS
      })
      end = () => stream.close()
      if (stopped) await stream.close()
      const closed = new Promise<void>((resolve) => stream.once("close", resolve))
      const consuming = consumeAll(parts, consumer, stream)
      consuming.catch((failure: unknown) => log.note(`consuming failed: ${brief([failure])}`))
      // One that cannot join again says so by an event, and its stream stays silent.
      const outside = new Promise<void>((resolve) => consumer.once("error", () => resolve()))
      // A stream that dies while a commit of it is under way leaves that commit without an outcome.
      // Destroyed before its consumer is closed: it would ask that for the leaders of topics that it has let go.
      await Promise.race([consuming, closed, outside]).finally(() => stream.destroy())
    } catch (failure) {
      log.note(
        `failed: ${failure instanceof Error ? `${failure.message} ${String(failure.cause ?? "")}` : String(failure)}`
      )
    } finally {
      log.note("---- close")
      await consumer.close(true).catch((failure: unknown) => log.note(`close failed: ${String(failure)}`))
      log.note("---- closed")
    }
  }
  const running = (async () => {
    while (!stopped) {
      await live()
      if (!stopped) await new Promise((next) => setTimeout(next, RESTART_MS))
    }
  })()
  return {
    name,
    groupId,
    log: log.lines,
    stop: async () => {
      log.note("---- stop")
      stopped = true
      await end().catch((failure: unknown) => log.note(`end failed: ${String(failure)}`))
      await running
    }
  }
}

type Messages = Awaited<ReturnType<Consumer["consume"]>>

const consumeAll = async ({ groupId, events }: MemberParts, consumer: Consumer, stream: Messages): Promise<void> => {
  const committedAt = new Map<number, number>()
  for await (const message of stream) {
    const { partition } = message
    // The client keeps what it had fetched when its partitions are given to somebody else, and would commit it after that one.
    const { generationId } = message.metadata.consumer as { readonly generationId: number }
    if (generationId !== consumer.generationId) continue
    // A commit for each record would let one partition's backlog hold up the others for seconds.
    if (performance.now() - (committedAt.get(partition) ?? 0) < COMMIT_EVERY_MS) continue
    committedAt.set(partition, performance.now())
    const offset = Number(message.offset) + 1
    await events.committing(groupId, partition, offset, async () => message.commit())
  }
}

const platformaticConsumer = ({ name, bootstrap, groupId }: MemberParts, log: Log) => {
  const consumer = new Consumer({
    clientId: name,
    bootstrapBrokers: bootstrap.split(","),
    groupId,
    retries: 3,
    retryDelay: 50,
    connectTimeout: 1_000,
    timeout: REQUEST_MS,
    requestTimeout: REQUEST_MS,
    sessionTimeout: SESSION_MS,
    rebalanceTimeout: REBALANCE_MS,
    heartbeatInterval: HEARTBEAT_MS
  })
  for (const event of GROUP_EVENTS)
    consumer.on(event, (...args: ReadonlyArray<unknown>) => log.note(`${event} ${brief(args)}`))
  // What goes wrong while it closes is told by an event only.
  consumer.on("error", (failure: Error) => log.note(`error ${failure.message}`))
  consumer.on("consumer:heartbeat:error", (...args: ReadonlyArray<unknown>) =>
    log.note(`heartbeat error ${brief(args)}`)
  )
  return consumer
}

const brief = (args: ReadonlyArray<unknown>): string =>
  args.map((arg) => (arg instanceof Error ? arg.message : (JSON.stringify(arg, null) ?? "")).slice(0, 200)).join(" ")
