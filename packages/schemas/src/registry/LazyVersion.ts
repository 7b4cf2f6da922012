/**
 * Decodes a record of `_schemas`, but leaves a version's content for its first use. Parsing that content would be half of
 * the time until a large registry serves its first request.
 *
 * This applies only to live versions without references or metadata, in the layout that Confluent's registry
 * and this one write.
 */
import { type Content, decodeRecord, objectIn, type RegistryRecord, type Version, versionOf } from "./Records.ts"

const KEY = /^\{"keytype":"SCHEMA","subject":"(\w[\w.-]*)","version":([1-9]\d{0,8}),"magic":1\}$/
const HEAD =
  /^\{"subject":"[\w.-]+","version":\d+,"id":([1-9]\d{0,8}),("guid":"[\w-]+",)?("schemaType":"(AVRO|JSON|PROTOBUF)",)?"schema":/
/** How much longer than the key the head can be. */
const HEAD_BYTES = 80
const TAIL = new TextEncoder().encode(',"deleted":false}')

const text = new TextDecoder()

type Rest = Content & Pick<Version, "guid">

/** Its content is in getters, which a spread does not copy. Use `copyOf`. */
class LazyVersion implements Version {
  readonly subject: string
  readonly version: number
  readonly id: number
  readonly deleted = false
  timestamp: number | undefined
  #rest: Rest | Uint8Array

  constructor(subject: string, version: number, id: number, value: Uint8Array) {
    this.subject = subject
    this.version = version
    this.id = id
    this.#rest = value
  }

  get #parsed(): Rest {
    if (this.#rest instanceof Uint8Array) this.#rest = contentIn(this, this.#rest)
    return this.#rest
  }

  get guid(): Rest["guid"] {
    return this.#parsed.guid
  }

  get schemaType(): Rest["schemaType"] {
    return this.#parsed.schemaType
  }

  get schema(): string {
    return this.#parsed.schema
  }

  get references(): Rest["references"] {
    return this.#parsed.references
  }

  get metadata(): Rest["metadata"] {
    return this.#parsed.metadata
  }

  get ruleSet(): Rest["ruleSet"] {
    return this.#parsed.ruleSet
  }
}

/** A malformed record keeps its id, and every client that reads its schema sees the reason. */
const contentIn = (key: Pick<Version, "subject" | "version">, value: Uint8Array): Rest => {
  try {
    return versionOf(key, objectIn(text.decode(value)))
  } catch (error) {
    const schema = `The record in _schemas is malformed: ${(error as Error).message}`
    return { schemaType: "AVRO", schema, references: [], metadata: undefined, ruleSet: undefined, guid: undefined }
  }
}

/** Like `decodeRecord`. `value` must not change afterward. */
export const decodeLazily = (key: string, value: Uint8Array | null): RegistryRecord | undefined => {
  const [, subject, number] = KEY.exec(key) ?? []
  const isLive = value !== null && TAIL.every((byte, i) => value[value.length - TAIL.length + i] === byte)
  const id = subject && isLive && HEAD.exec(text.decode(value.subarray(0, key.length + HEAD_BYTES)))?.[1]
  if (!id) return decodeRecord(key, value && text.decode(value))
  const version = Number(number)
  return { type: "SCHEMA", subject, version, value: new LazyVersion(subject, version, Number(id), value) }
}

export const copyOf = (stored: Version, changes: Partial<Version>): Version => {
  const { subject, version, id, guid, schemaType, schema, references, metadata, ruleSet, deleted, timestamp } = stored
  return {
    subject,
    version,
    id,
    guid,
    schemaType,
    schema,
    references,
    metadata,
    ruleSet,
    deleted,
    timestamp,
    ...changes
  }
}
