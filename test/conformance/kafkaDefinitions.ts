/**
 * Kafka's message definitions, read from its jars. The tests compare our descriptors with them. The product does not use
 * them, and they are never committed.
 *
 * The first import downloads the jars, which needs Java and Maven. It fails with the name of the program that is missing.
 */
import { basename } from "node:path"
import { kafkaJars } from "../kafka/Jars.ts"
import { readZipTexts } from "../kafka/Zip.ts"

export interface KafkaField {
  readonly name: string
  readonly type: string
  readonly versions?: string
  readonly nullableVersions?: string
  readonly taggedVersions?: string
  readonly flexibleVersions?: string
  readonly tag?: number
  readonly default?: unknown
  readonly ignorable?: boolean | string
  readonly mapKey?: boolean | string
  readonly fields?: ReadonlyArray<KafkaField>
}

export interface KafkaMessage {
  readonly apiKey?: number
  readonly type: string
  readonly name: string
  readonly validVersions: string
  readonly flexibleVersions?: string
  readonly latestVersionUnstable?: boolean
  readonly fields: ReadonlyArray<KafkaField>
  readonly commonStructs?: ReadonlyArray<{ readonly name: string; readonly fields: ReadonlyArray<KafkaField> }>
}

/** The release that the descriptors follow. It may be newer than the broker that the differential test runs. */
const VERSION = "4.4.0"

/** The jars with the requests, the responses and the internal records that chronik-effect implements. */
const IMPLEMENTED = ["kafka-clients", "kafka-group-coordinator", "kafka-transaction-coordinator"]
const OTHERS = ["kafka-metadata", "kafka-raft", "kafka-share-coordinator", "kafka-storage", "kafka-streams"]

const jars = await kafkaJars({
  version: VERSION,
  artifacts: [
    ...[...IMPLEMENTED, ...OTHERS].map((artifact) => `org.apache.kafka:${artifact}:${VERSION}`),
    // The test messages of Kafka's code generator.
    `org.apache.kafka:kafka-clients:${VERSION}:test`
  ],
  transitive: false
})

const DEFINITION = /^(common\/message|common\/metadata|message)\/\w+\.json$/

/** Matches a comment, or a string, which may contain something that looks like a comment. */
const commentOrString = /"(?:[^"\\]|\\.)*"|\/\*[\s\S]*?\*\/|\/\/.*/g

const readMessages = (jarName: string): ReadonlyArray<KafkaMessage> => {
  const jar = jars.find((path) => basename(path) === jarName)
  const texts = jar === undefined ? [] : readZipTexts(jar, DEFINITION)
  if (texts.length === 0) throw new Error(`${jarName} is missing, or has no message definitions.`)
  return texts.map((text) => JSON.parse(text.replace(commentOrString, (match) => (match.startsWith("/") ? "" : match))))
}

const messagesOf = (artifact: string): ReadonlyArray<KafkaMessage> => readMessages(`${artifact}-${VERSION}.jar`)

/** Returns the requests, the responses and the records of the group and transaction coordinators, by name. */
export const kafkaMessages = (): ReadonlyMap<string, KafkaMessage> =>
  new Map(IMPLEMENTED.flatMap(messagesOf).map((message) => [message.name, message]))

/** Returns all definitions, including the messages that chronik-effect does not implement and the test messages. */
export const everyKafkaMessage = (): ReadonlyArray<KafkaMessage> => [
  ...[...IMPLEMENTED, ...OTHERS].flatMap(messagesOf),
  ...readMessages(`kafka-clients-${VERSION}-test.jar`)
]

export const structFields = (message: KafkaMessage, field: KafkaField): ReadonlyArray<KafkaField> => {
  const name = field.type.replace("[]", "")
  const fields = field.fields ?? message.commonStructs?.find((struct) => struct.name === name)?.fields
  if (fields === undefined) throw new Error(`${message.name}.${field.name} has the unknown type ${field.type}`)
  return fields
}
