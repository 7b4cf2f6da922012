/**
 * Short timers for Kafka clients. A client notices a rebalance, a new leader or a dead connection only when one of its
 * own timers fires, and no broker can shorten those.
 */
import { SHORT_SESSION_MS } from "../rules/ShortSession.ts"

const HEARTBEAT_MS = 50
/** Platformatic rejects a rebalance timeout that is shorter than the session. */
const REBALANCE_MS = SHORT_SESSION_MS
/** Also how long KafkaJS sleeps if it has no partition to fetch from a node. */
const FETCH_WAIT_MS = 50
const RETRY_MS = 10
const RETRY_MS_MAX = 100
/** With the short backoff, the retries of one call last for about 3 s, which covers a restart or an election. */
const RETRIES = 30
const METADATA_AGE_MS = 500

export interface ClientSettings {
  readonly kafkajs: {
    /** For `new Kafka()`. */
    readonly client: {
      readonly retry: { readonly initialRetryTime: number; readonly maxRetryTime: number; readonly retries: number }
    }
    /** For `kafka.producer()`. */
    readonly producer: { readonly metadataMaxAge: number }
    /** For `kafka.consumer()`. */
    readonly consumer: {
      readonly heartbeatInterval: number
      readonly sessionTimeout: number
      readonly rebalanceTimeout: number
      readonly maxWaitTimeInMs: number
      readonly metadataMaxAge: number
      readonly retry: ClientSettings["kafkajs"]["client"]["retry"]
    }
  }
  readonly platformatic: {
    /** For `new Admin()`. */
    readonly client: { readonly retries: number; readonly retryDelay: number; readonly metadataMaxAge: number }
    /** For `new Producer()`. */
    readonly producer: ClientSettings["platformatic"]["client"]
    /** For `new Consumer()` with the classic protocol. With `groupProtocol: "consumer"`, use `client`. */
    readonly consumer: ClientSettings["platformatic"]["client"] & {
      readonly heartbeatInterval: number
      readonly sessionTimeout: number
      readonly rebalanceTimeout: number
      readonly maxWaitTime: number
    }
  }
  /** librdkafka's properties. They go beside the `kafkaJS` block, not into it. */
  readonly confluent: {
    /** For `new Kafka()`. */
    readonly client: {
      readonly "retry.backoff.ms": number
      readonly "retry.backoff.max.ms": number
      readonly "reconnect.backoff.ms": number
      readonly "reconnect.backoff.max.ms": number
      readonly "topic.metadata.refresh.interval.ms": number
    }
    /** For `kafka.producer()`. */
    readonly producer: { readonly "linger.ms": number }
    /** For `kafka.consumer()` with the classic protocol. With `"group.protocol": "consumer"`, leave it out. */
    readonly consumer: {
      readonly "heartbeat.interval.ms": number
      readonly "session.timeout.ms": number
      readonly "fetch.wait.max.ms": number
      readonly "fetch.error.backoff.ms": number
      readonly "auto.commit.interval.ms": number
    }
  }
}

const retry = { initialRetryTime: RETRY_MS, maxRetryTime: RETRY_MS_MAX, retries: RETRIES }
const group = { heartbeatInterval: HEARTBEAT_MS, sessionTimeout: SHORT_SESSION_MS, rebalanceTimeout: REBALANCE_MS }
/** This client's delay does not grow. */
const platformatic = { retries: RETRIES * 2, retryDelay: RETRY_MS_MAX / 2, metadataMaxAge: METADATA_AGE_MS }

/**
 * Settings to spread into a client's options, so that it rebalances and retries within milliseconds.
 *
 * ```ts
 * const kafka = new Kafka({ ...clientSettings.kafkajs.client, brokers: broker.brokers })
 * const consumer = kafka.consumer({ ...clientSettings.kafkajs.consumer, groupId: "billing" })
 * ```
 */
export const clientSettings: ClientSettings = {
  kafkajs: {
    client: { retry },
    producer: { metadataMaxAge: METADATA_AGE_MS },
    consumer: { ...group, maxWaitTimeInMs: FETCH_WAIT_MS, metadataMaxAge: METADATA_AGE_MS, retry }
  },
  platformatic: {
    client: platformatic,
    producer: platformatic,
    consumer: { ...platformatic, ...group, maxWaitTime: FETCH_WAIT_MS }
  },
  confluent: {
    client: {
      "retry.backoff.ms": RETRY_MS,
      "retry.backoff.max.ms": RETRY_MS_MAX,
      "reconnect.backoff.ms": RETRY_MS,
      "reconnect.backoff.max.ms": RETRY_MS_MAX,
      "topic.metadata.refresh.interval.ms": METADATA_AGE_MS
    },
    producer: { "linger.ms": 0 },
    consumer: {
      "heartbeat.interval.ms": HEARTBEAT_MS,
      "session.timeout.ms": SHORT_SESSION_MS,
      "fetch.wait.max.ms": FETCH_WAIT_MS,
      "fetch.error.backoff.ms": RETRY_MS,
      "auto.commit.interval.ms": HEARTBEAT_MS
    }
  }
}
