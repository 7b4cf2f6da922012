/** The public types of `chronik-effect/topics` that need no `effect`. */

export type TopicErrorCode = "BROKER" | "CONFIG" | "CLOSED" | "INVALID_PAYLOAD" | "RECORDS_DELETED"

/** Where a record is stored. */
export interface Sent {
  readonly topic: string
  readonly partition: number
  readonly offset: number
}

export interface TopicRecord<A> extends Sent {
  readonly value: A
  readonly key: string | undefined
  /** Set only if the key may not be text. `key` then has replacement characters. */
  readonly keyBytes?: Uint8Array
  readonly headers: Readonly<Record<string, string>>
  /** In milliseconds since 1970. */
  readonly timestamp: number
}

export interface TopicOptions<A> {
  /** Records with the same key share a partition, and are handled in order. Default: no key. */
  readonly key?: ((value: A) => string | Uint8Array | undefined) | undefined
}

export interface SendOptions {
  /** Default: the result of the topic's `key` function. */
  readonly key?: string | Uint8Array | undefined
  readonly headers?: Readonly<Record<string, string>> | undefined
}

/** A record as the broker stores it. */
export interface EncodedRecord {
  readonly key: Uint8Array | null
  readonly value: Uint8Array | null
  readonly headers: ReadonlyArray<{ readonly key: string; readonly value: Uint8Array | null }>
}
