/**
 * Consumer group members on two unmodified clients, written as a user would, that survive a crash of their broker.
 *
 * A member commits per batch or every few milliseconds, through its owner, which records the acknowledgments. kafkajs
 * usually recovers by itself when the broker restarts. The other client ends its stream, and the member then creates a
 * new one. Each member keeps its last log lines, which are shown if the test hangs.
 */
import { Consumer } from "@platformatic/kafka"
import { Kafka, logLevel } from "kafkajs"
import { type Cluster, kafkaJsOptions, patienceOf, saslOptions } from "../support/cluster/Contact.ts"
import { kafkaJsSpinGuard } from "../support/KafkaJsSpin.ts"

/**
 * The session timeout. Both clients request a new member id after a broker crash, so their group is complete again only
 * after the session of the old id has expired.
 */
const SESSION_MS = 1_000
const REBALANCE_MS = 4_000
const HEARTBEAT_MS = 200
const WAIT_MS = 200
const REQUEST_MS = 5_000
/** The request timeout with `leavesSilentNodes`. */
const SILENCE_MS = 1_500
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
  /** Runs `commit`, which resolves when the broker has acknowledged it. */
  readonly committing: (
    groupId: string,
    partition: number,
    offset: number,
    commit: () => Promise<unknown>
  ) => Promise<void>
}

export interface MemberParts extends Cluster {
  readonly name: string
  readonly groupId: string
  readonly topic: string
  readonly events: MemberEvents
  /** Whether to replace the consumer after a request timeout, as the manual advises. Otherwise it stays with a node that is paused or down. */
  readonly leavesSilentNodes?: boolean | undefined
}

export interface GroupMember {
  readonly name: string
  readonly groupId: string
  readonly log: ReadonlyArray<string>
  /** Leaves the group. Resolves when the client has disconnected. */
  readonly stop: () => Promise<void>
}

/**
 * Log lines about connections and successful responses. They would push out the line that shows why a client gave up.
 */
const NOISE = /^Connection (Disc|disc|Conn|Request |Response (Fetch|Heartbeat|OffsetCommit|Metadata)\b(?!.*"error"))/

class Log {
  readonly lines: Array<string> = []

  note(line: string): void {
    if (NOISE.test(line)) return
    this.lines.push(`${new Date().toISOString().slice(14, 23)} ${line}`)
    if (this.lines.length > LOG_LINES_MAX) this.lines.splice(0, LOG_LINES_MAX / 4)
  }
}

const requestMsOf = ({ login, leavesSilentNodes }: MemberParts): number =>
  patienceOf(login) * (leavesSilentNodes ? SILENCE_MS : REQUEST_MS)

/** Runs one consumer after another. Both clients keep asking the first node of their list, so the list may rotate. */
async function keepLiving(
  parts: MemberParts,
  live: (parts: MemberParts) => Promise<void>,
  isStopped: () => boolean
): Promise<void> {
  const addresses = parts.bootstrap.split(",")
  while (!isStopped()) {
    await live({ ...parts, bootstrap: addresses.join() })
    if (parts.leavesSilentNodes) addresses.push(addresses.shift()!)
    if (!isStopped()) await new Promise((next) => setTimeout(next, RESTART_MS))
  }
}

export const kafkaJsMember = (parts: MemberParts): GroupMember => {
  const { name, groupId } = parts
  const log = new Log()
  const stopping = Promise.withResolvers<void>()
  let stopped = false
  const live = async (parts: MemberParts): Promise<void> => {
    const consumer = kafkaJsConsumer(parts, log)
    const timedOut = new Promise<void>((resolve) => {
      if (parts.leavesSilentNodes) consumer.on(consumer.events.REQUEST_TIMEOUT, () => resolve())
    })
    const crashed = new Promise<void>((resolve) => {
      consumer.on(consumer.events.CRASH, ({ payload }) => {
        log.note(`crash ${payload.error.message}, ${payload.restart ? "restarting" : "not restarting"}`)
        // A commit in an old generation stops kafkajs permanently, regardless of `retry`, so the user must restart it.
        if (!payload.restart) resolve()
      })
    })
    const use = async (): Promise<void> => {
      try {
        // A consumer that is disconnected before it has run would start afterward.
        await startKafkaJs(consumer, parts)
        await Promise.race([crashed, timedOut, stopping.promise])
      } catch (failure) {
        log.note(`start failed: ${String(failure)}`)
      }
      log.note("---- disconnect")
      await consumer.disconnect()
      log.note("---- disconnected")
    }
    await Promise.race([use(), timedOut])
  }
  const running = keepLiving(parts, live, () => stopped)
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

const kafkaJsConsumer = (parts: MemberParts, log: Log) => {
  const { name, bootstrap, login, groupId } = parts
  const patience = patienceOf(login)
  const endSpin = kafkaJsSpinGuard()
  // Only a consumer that has used up its retries looks for another coordinator than one that is down.
  const retry = { initialRetryTime: 20, maxRetryTime: 200, retries: parts.leavesSilentNodes ? 5 : 50 }
  const kafka = new Kafka({
    clientId: name,
    brokers: bootstrap.split(","),
    ...kafkaJsOptions(login),
    connectionTimeout: patience * 1_000,
    requestTimeout: requestMsOf(parts),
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
    sessionTimeout: patience * SESSION_MS,
    rebalanceTimeout: patience * REBALANCE_MS,
    heartbeatInterval: patience * HEARTBEAT_MS,
    maxWaitTimeInMs: patience * WAIT_MS,
    retry
  })
}

const startKafkaJs = async (
  consumer: ReturnType<typeof kafkaJsConsumer>,
  { groupId, topic, events }: MemberParts
): Promise<void> => {
  // The event's offsets are kafkajs's own integer type, despite its type declarations.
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
        // A consumer that is stopping drops its commit silently.
        if (acknowledged.get(partition) !== offset) throw new Error(`The commit of ${offset} was not acknowledged`)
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
  const live = async (parts: MemberParts): Promise<void> => {
    const consumer = platformaticConsumer(parts, log)
    try {
      const stream = await consumer.consume({
        topics: [topic],
        mode: "committed",
        fallbackMode: "earliest",
        autocommit: false,
        maxWaitTime: patienceOf(parts.login) * WAIT_MS
      })
      end = () => stream.close()
      if (stopped) await stream.close()
      const closed = new Promise<void>((resolve) => stream.once("close", resolve))
      const consuming = consumeAll(parts, consumer, stream)
      consuming.catch((failure: unknown) => log.note(`consuming failed: ${brief([failure])}`))
      // A consumer that cannot rejoin reports that only with an event, and its stream stays silent.
      const outside = new Promise<void>((resolve) => consumer.once("error", () => resolve()))
      // A stream that fails during a commit never settles that commit. Destroy the stream before closing the consumer,
      // or the stream would ask the consumer for the leaders of topics that it has released.
      await Promise.race([consuming, closed, outside]).finally(() => stream.destroy())
    } catch (failure) {
      log.note(
        `failed: ${failure instanceof Error ? `${failure.message} ${String(failure.cause ?? "")}` : String(failure)}`
      )
    } finally {
      log.note("---- close")
      const closed = consumer.close(true).then(
        () => log.note("---- closed"),
        (failure: unknown) => log.note(`close failed: ${String(failure)}`)
      )
      if (stopped || !parts.leavesSilentNodes) await closed
    }
  }
  const running = keepLiving(parts, live, () => stopped)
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
    // The client keeps fetched records after their partitions are reassigned, and would commit them after the new
    // owner's commits.
    const { generationId } = message.metadata.consumer as { readonly generationId: number }
    if (generationId !== consumer.generationId) continue
    // A commit for each record would let one partition's backlog hold up the others for seconds.
    if (performance.now() - (committedAt.get(partition) ?? 0) < COMMIT_EVERY_MS) continue
    const offset = Number(message.offset) + 1
    await events.committing(groupId, partition, offset, async () => message.commit())
    // The pause starts after the commit, because a commit on a busy host takes longer than the pause.
    committedAt.set(partition, performance.now())
  }
}

const platformaticConsumer = (parts: MemberParts, log: Log) => {
  const { name, bootstrap, login, groupId } = parts
  const patience = patienceOf(login)
  const consumer = new Consumer({
    clientId: name,
    bootstrapBrokers: bootstrap.split(","),
    ...saslOptions(login),
    groupId,
    retries: parts.leavesSilentNodes ? 0 : 3,
    retryDelay: 50,
    connectTimeout: patience * 1_000,
    timeout: requestMsOf(parts),
    requestTimeout: requestMsOf(parts),
    sessionTimeout: patience * SESSION_MS,
    rebalanceTimeout: patience * REBALANCE_MS,
    heartbeatInterval: patience * HEARTBEAT_MS
  })
  for (const event of GROUP_EVENTS)
    consumer.on(event, (...args: ReadonlyArray<unknown>) => log.note(`${event} ${brief(args)}`))
  // Errors during close are reported only with an event.
  consumer.on("error", (failure: Error) => log.note(`error ${failure.message}`))
  consumer.on("consumer:heartbeat:error", (...args: ReadonlyArray<unknown>) =>
    log.note(`heartbeat error ${brief(args)}`)
  )
  return consumer
}

const brief = (args: ReadonlyArray<unknown>): string =>
  args.map((arg) => (arg instanceof Error ? arg.message : (JSON.stringify(arg, null) ?? "")).slice(0, 200)).join(" ")
