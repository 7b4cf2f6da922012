/**
 * The interface that Avro, Protobuf and JSON Schema each implement.
 *
 * A format has two modules: its rules (`SchemaFormat`), which the registry uses, and its codec (`MakeCodec`), which the
 * tools use to read and write records. Both are synchronous and do no I/O, so they never fetch a `$ref` or an import.
 */

export const SCHEMA_TYPES = ["AVRO", "JSON", "PROTOBUF"] as const
export type SchemaType = (typeof SCHEMA_TYPES)[number]

/** A schema with the text of everything that it references. */
export interface SchemaSource {
  readonly text: string
  /** All direct and indirect references. Each name appears once, after the references that it depends on. */
  readonly references: ReadonlyArray<{ readonly name: string; readonly text: string }>
}

/** The schema is malformed or exceeds a limit. The message says where and why. */
export class InvalidSchema extends Error {
  override readonly name = "InvalidSchema"
}

/** The bytes or the JSON do not match the schema, or exceed a limit. The message says where and why. */
export class InvalidData extends Error {
  override readonly name = "InvalidData"
}

/** One reason why a reader's schema cannot read data that was written with a writer's schema. */
export interface Incompatibility {
  /** The rule's name, such as `READER_FIELD_MISSING_DEFAULT_VALUE`. */
  readonly rule: string
  /** The field, by name, such as `Order.customer.email`. */
  readonly path: string
  /** A sentence that explains the rule in terms of "the reader" and "the writer", and says how to satisfy it. */
  readonly message: string
}

/** Where a schema comes from. A lookup stores nothing, so it may ignore more differences than a registration. */
export type Role = "registration" | "lookup" | "version"

export interface SchemaFormat<Parsed> {
  /** Throws `InvalidSchema`. */
  parse(source: SchemaSource): Parsed
  /** Returns the names of the top-level fields. */
  fieldNames(schema: Parsed): Iterable<string>
  /** Throws `InvalidSchema` for a mistake that `parse` tolerates. */
  validate?(schema: Parsed): void
  /**
   * Returns the text that the registry stores. Two schemas with the same text get the same id, and printing that text
   * again does not change it. `normalize` also removes differences of order that have no meaning.
   * `countsMapEntries` says that the message indexes of the client count the map entries of a Protobuf descriptor.
   */
  print(schema: Parsed, normalize: boolean, countsMapEntries?: boolean): string
  /**
   * Returns a text that does not change when a client's library prints the schema in its own way. A lookup finds a
   * version with the same identity. If they have several, one in common is enough, and the request's first one is
   * preferred. The text is never stored. Default: `print`.
   */
  identify?(schema: Parsed, normalize: boolean, role: Role): string | ReadonlyArray<string>
  /** Replaces `identify`, and also works for a version from another registry that `parse` rejects. */
  identifyText?(text: string, normalize: boolean): string
  /** Returns the text for `format=ignore_extensions`. Default: `print`. */
  withoutExtensions?(schema: Parsed): string
  /** Returns a text that needs no references, for `format=resolved`. Throws `InvalidSchema`. Default: `print`. */
  resolve?(schema: Parsed): string
  /**
   * Returns why `reader` cannot read all data of `writer`: at most `INCOMPATIBILITIES_MAX` reasons, or none. Throws
   * `InvalidSchema` after `COMPARISON_STEPS_MAX` steps. `lenient` is the LENIENT compatibility policy of JSON Schema.
   */
  compare(reader: Parsed, writer: Parsed, lenient: boolean): ReadonlyArray<Incompatibility>
}

export interface MessageName {
  readonly fullName: string
  /** The name without the package. */
  readonly localName: string
}

export interface DecodedMessage {
  readonly json: string
  /** The full name of the record's message. */
  readonly message: string
}

/**
 * Converts between JSON text and a payload. The payload is what follows the schema id, so for Protobuf it starts with
 * the message indexes. The methods throw `InvalidData`.
 */
export interface RecordCodec {
  /** Returns one line of JSON. 64-bit integers keep all their digits. */
  decode(payload: Uint8Array): string
  /** Like `decode`, but with text for the dates and times that it returns as numbers. Absent if the schema has none. */
  readonly decodeReadable?: ((payload: Uint8Array) => string) | undefined
  /** For Protobuf: like `decode`, but it also names the message, which the JSON does not show. */
  readonly decodeMessage?: (payload: Uint8Array) => DecodedMessage
  /** For Protobuf: the messages that a record can have, starting with the default. */
  readonly messages?: ReadonlyArray<MessageName>
  /** Accepts everything that `decode` returns. `message` names a Protobuf message. Default: the first one. */
  encode(json: string, message?: string): Uint8Array
}

/** Throws `InvalidSchema`. */
export type MakeCodec = (source: SchemaSource) => RecordCodec
