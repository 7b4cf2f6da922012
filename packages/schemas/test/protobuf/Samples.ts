/**
 * The sample files, and the descriptors that buf 1.76 and protoc 35.1 made of them. After you change a sample, compile
 * it as `test/schemas/protobufCorpus.ts` describes, and put each file's base64 into `descriptors.json`.
 */
import { readFileSync } from "node:fs"
import type { SchemaSource } from "../../src/model/SchemaFormat.ts"
import { writeDescriptor } from "../../src/protobuf/DescriptorWriter.ts"
import type { ProtobufSchema } from "../../src/protobuf/Linker.ts"
import { protobufFormat } from "../../src/protobuf/ProtobufFormat.ts"

const read = (name: string): string => readFileSync(new URL(`samples/${name}`, import.meta.url), "utf8")

export const SAMPLES = ["legacy.proto", "order.proto", "edition.proto"]
export const FORMS = ["text", "buf", "protoc"] as const
type Form = (typeof FORMS)[number]

const descriptors = JSON.parse(read("descriptors.json"))
const textOf = (name: string, form: Form): string => (form === "text" ? read(name) : descriptors[form][name])

export const sample = (name: string, form: Form = "text", referenceForm: Form = form): SchemaSource => ({
  text: textOf(name, form),
  references: name === "order.proto" ? [{ name: "legacy.proto", text: textOf("legacy.proto", referenceForm) }] : []
})

export const proto2 = (body: string): string => `syntax = "proto2"; ${body}`
export const proto3 = (body: string): string => `syntax = "proto3"; ${body}`

export const source = (text: string, references: Record<string, string> = {}): SchemaSource => ({
  text,
  references: Object.entries(references).map(([name, text]) => ({ name, text }))
})

/** Throws if the schema could not be registered. */
export function parse(text: string, references?: Record<string, string>): ProtobufSchema {
  const schema = protobufFormat.parse(source(text, references))
  if (schema.problem !== undefined) protobufFormat.print(schema, false)
  return schema
}

/** Returns the base64 descriptor that a compiler makes of a file. */
export const compiled = (from: SchemaSource, name = "a.proto"): string =>
  writeDescriptor(protobufFormat.parse(from).file, name)

export const times = (count: number, part: (index: number) => string): string =>
  Array.from({ length: count }, (_, index) => part(index)).join("")

/** Matches an error by its class name and a part of its message. */
export const failure = (name: "InvalidSchema" | "InvalidData", part: string) => ({
  asymmetricMatch: (error: Error): boolean => error.name === name && error.message.includes(part),
  toAsymmetricMatcher: (): string => `${name} with ${JSON.stringify(part)}`,
  $$typeof: Symbol.for("jest.asymmetricMatcher")
})
