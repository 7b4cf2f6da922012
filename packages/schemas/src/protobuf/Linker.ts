/** Reads a schema and its imports, resolves their names, interprets their options and checks the result. */
import type { FileDescriptorProto } from "@bufbuild/protobuf/wkt"
import { REFERENCES_MAX, SOURCE_BYTES_MAX } from "../model/Limits.ts"
import { InvalidSchema, type SchemaSource } from "../model/SchemaFormat.ts"
import { builtInFile } from "./BuiltInFiles.ts"
import { allowsExtension, checkFile } from "./Checks.ts"
import { decodeDescriptor, readDescriptor } from "./DescriptorReader.ts"
import { linkOptions, traitsOf } from "./Options.ts"
import {
  allMessages,
  type Container,
  type Enum,
  type Field,
  invalid,
  type Message,
  type Options,
  type ProtoFile,
  quote
} from "./ProtoFile.ts"
import { scalarValue } from "./Scalars.ts"
import { ALL_FILES, Scope } from "./Scope.ts"
import { readText } from "./TextReader.ts"

export interface ProtobufSchema {
  readonly file: ProtoFile
  /** The names that the file and its imports define. */
  readonly root: Scope
}

/** A descriptor repeats the full name of a type at each use, so a short text could make a huge one. */
const TYPE_NAME_CHARACTERS_MAX = 2 * SOURCE_BYTES_MAX
const DESCRIPTOR_FILE = "google/protobuf/descriptor.proto"
const META_FILE = "confluent/meta.proto"

/** Throws `InvalidSchema`. */
export function link(source: SchemaSource): ProtobufSchema {
  const linker = new Linker(source.references)
  return { file: linker.add(source.text, "the schema itself").file, root: linker.root }
}

function read(source: string | FileDescriptorProto): ProtoFile {
  if (typeof source !== "string") return readDescriptor(source)
  const trimmed = source.trim()
  if (trimmed === "") invalid("The schema is empty. Send .proto text or a base64 FileDescriptorProto.")
  // Every statement of a text has a semicolon or a brace, and base64 has neither.
  const isBase64 = /^(?!\/\/)[\w+/\r\n=-]+$/.test(trimmed)
  return isBase64 ? readDescriptor(decodeDescriptor(trimmed)) : readText(source.toWellFormed())
}

/** Tells whether a file sets an option of confluent/meta.proto, but does not import that file. */
function usesMeta(file: ProtoFile): boolean {
  if (file.imports.some(({ name }) => name === META_FILE)) return false
  const messages = allMessages(file)
  const enums = [file, ...messages].flatMap((one) => one.enums)
  const members = [...messages.flatMap((one) => one.fields), ...enums.flatMap((one) => one.values)]
  return [file, ...messages, ...enums, ...members].some(({ options }) =>
    options.written.some(({ path }) => /^\.?confluent\.\w+_meta$/.test(path[0]!.name))
  )
}

let standardRoot: Scope | undefined

/** Returns the names of descriptor.proto, which define the standard options even if a schema does not import it. */
function standardNames(): Scope {
  if (standardRoot === undefined) {
    const linker = new Linker([])
    // The file has options itself, and the linker asks for their types after it has declared them.
    standardRoot = linker.root
    linker.add(builtInFile(DESCRIPTOR_FILE)!, DESCRIPTOR_FILE)
  }
  return standardRoot
}

/** A file while it is linked. Its steps wait until all its names are declared. */
interface Unit {
  readonly file: ProtoFile
  readonly bit: bigint
  readonly visible: bigint
  readonly typeSteps: Array<() => void>
  readonly optionSteps: Array<() => void>
}

class Linker {
  readonly root = new Scope()
  readonly #references: ReadonlyMap<string, string>
  /** The files that an import makes visible: the file itself and its public imports. */
  readonly #exports = new Map<string, bigint>()
  readonly #importing = new Set<string>()
  readonly #names: Array<string> = []
  readonly #optionTypes = new Map<string, Message>()
  #typeNameCharacters = 0

  constructor(references: SchemaSource["references"]) {
    this.#references = new Map(references.map(({ name, text }) => [name, text]))
  }

  add(source: string | FileDescriptorProto, name: string): { readonly file: ProtoFile; readonly exported: bigint } {
    const file = this.#blame(name, () => read(source))
    let visible = 0n
    let exported = 0n
    for (const one of file.imports) {
      const files = this.#exports.get(one.name) ?? this.#import(one.name)
      visible |= files
      if (one.modifier === "public") exported |= files
    }
    // Kafka Connect's converter can use these options without the import, and a descriptor would then lose them.
    if (!file.package.startsWith("confluent") && !this.root.descend("confluent.Meta") && usesMeta(file)) {
      file.imports.push({ name: META_FILE, modifier: "" })
      visible |= this.#exports.get(META_FILE) ?? this.#import(META_FILE)
    }
    const bit = 1n << BigInt(this.#names.push(name) - 1)
    this.#blame(name, () => this.#link({ file, bit, visible: visible | bit, typeSteps: [], optionSteps: [] }))
    return { file, exported: exported | bit }
  }

  #blame<Result>(name: string, run: () => Result): Result {
    try {
      return run()
    } catch (error) {
      if (!(error instanceof InvalidSchema) || this.#importing.size === 0) throw error
      return invalid(`The imported file ${quote(name)} is invalid. ${error.message}`)
    }
  }

  #import(name: string): bigint {
    if (this.#importing.has(name)) invalid(`The file ${quote(name)} imports itself, directly or through other files.`)
    if (this.#importing.size > REFERENCES_MAX) invalid(`A chain of imports has more than ${REFERENCES_MAX} files.`)
    const source =
      this.#references.get(name) ??
      builtInFile(name) ??
      invalid(`Cannot resolve the import ${quote(name)}. Register that file, and add a reference with that name.`)
    this.#importing.add(name)
    const { exported } = this.add(source, name)
    this.#importing.delete(name)
    this.#exports.set(name, exported)
    return exported
  }

  #link(unit: Unit): void {
    const { file } = unit
    if (new Set(file.imports.map(({ name }) => name)).size < file.imports.length) {
      invalid("A file is imported twice. Remove one of the imports.")
    }
    const scope = this.root.declarePackage(file, unit.bit)
    this.#options(unit, scope, file.options, "File", "The file")
    this.#container(unit, scope, file)
    this.#services(unit, scope)
    for (const step of [...unit.typeSteps, ...unit.optionSteps]) step()
    for (const field of file.extensions) field.traits = traitsOf(field, false, file)
    for (const { fields, extensions, mapEntry } of allMessages(file)) {
      for (const field of [...fields, ...extensions]) field.traits = traitsOf(field, mapEntry !== undefined, file)
    }
    checkFile(file)
  }

  #container(unit: Unit, scope: Scope, container: Container): void {
    for (const message of container.messages) {
      const inner = scope.declare(message.name, message, unit.bit)
      this.#options(unit, scope, message.options, "Message", message.fullName)
      for (const options of new Set(message.extensionRanges.map((range) => range.options))) {
        this.#options(unit, scope, options, "ExtensionRange", message.fullName)
      }
      for (const { name, options } of message.oneofs) {
        this.#options(unit, inner, options, "Oneof", inner.declare(name, { kind: "member" }, unit.bit).fullName)
      }
      for (const field of message.fields) {
        this.#field(unit, inner, field)
        addField(message, field)
      }
      this.#container(unit, inner, message)
    }
    for (const type of container.enums) {
      this.#options(unit, scope, type.options, "Enum", scope.declare(type.name, type, unit.bit).fullName)
      for (const { name, options } of type.values) {
        this.#options(unit, scope, options, "EnumValue", scope.declare(name, { kind: "member" }, unit.bit).fullName)
      }
    }
    for (const field of container.extensions) {
      this.#field(unit, scope, field)
      unit.typeSteps.push(() => this.#extend(this.#message(unit, scope, field.extendee!, field.fullName), field))
    }
  }

  #field(unit: Unit, scope: Scope, field: Field): void {
    scope.declare(field.name, field, unit.bit)
    this.#options(unit, scope, field.options, "Field", field.fullName)
    unit.typeSteps.push(() => {
      const { type, writtenDefault, fullName } = field
      if (typeof type !== "string") field.type = this.#type(unit, scope, type.name, fullName)
      if (writtenDefault) field.defaultValue = scalarValue(field, writtenDefault, `The default of ${fullName}`)
    })
  }

  #extend(extendee: Message, field: Field): void {
    if (!allowsExtension(extendee, field.number)) {
      invalid(`The number ${field.number} of ${field.fullName} is not in an extension range of ${extendee.fullName}.`)
    }
    field.extendee = extendee.fullName
    addField(extendee, field)
    if (!/^google\.protobuf\.(?:\w+Options|FeatureSet)$/.test(extendee.fullName)) return
    const options = this.#optionType(extendee.name)
    if (options && !options.byNumber.has(field.number)) options.byNumber.set(field.number, field)
  }

  #services(unit: Unit, scope: Scope): void {
    for (const service of unit.file.services) {
      const inner = scope.declare(service.name, { kind: "service" }, unit.bit)
      this.#options(unit, scope, service.options, "Service", inner.fullName)
      for (const { name, input, output, options } of service.methods) {
        const { fullName } = inner.declare(name, { kind: "member" }, unit.bit)
        this.#options(unit, inner, options, "Method", fullName)
        unit.typeSteps.push(() => {
          for (const side of [input, output]) side.type = this.#message(unit, scope, side.type, fullName).fullName
        })
      }
    }
  }

  #options(unit: Unit, scope: Scope, options: Options, kind: string, owner: string): void {
    if (options.written.length === 0 && options.bytes === undefined) return
    const site = { scope, visible: unit.visible, owner }
    unit.optionSteps.push(() => linkOptions(options, this.#optionType(`${kind}Options`)!, site))
  }

  /** Returns this schema's own copy of a standard options message, to which it adds its extensions. */
  #optionType(name: string): Message | undefined {
    if (!this.#optionTypes.has(name)) {
      const type = standardNames().descend(`google.protobuf.${name}`)?.definition
      if (type?.kind !== "message") return undefined
      const fields = type.fields.map((field) =>
        field.name === "features" ? { ...field, type: this.#optionType("FeatureSet")! } : field
      )
      this.#optionTypes.set(name, { ...type, fields, byNumber: new Map(fields.map((one) => [one.number, one])) })
    }
    return this.#optionTypes.get(name)
  }

  #message(unit: Unit, scope: Scope, name: string, user: string): Message {
    const type = this.#type(unit, scope, name, user)
    return type.kind === "message" ? type : invalid(`${user} needs a message, but ${type.fullName} is an enum.`)
  }

  #type(unit: Unit, scope: Scope, name: string, user: string): Message | Enum {
    const type = scope.resolve(name, unit.visible, "type")?.definition
    if (type?.kind === "message" || type?.kind === "enum") {
      this.#typeNameCharacters += type.fullName.length
      if (this.#typeNameCharacters <= TYPE_NAME_CHARACTERS_MAX) return type
      invalid(`The full names of all used types exceed ${TYPE_NAME_CHARACTERS_MAX} characters. Use shorter names.`)
    }
    const hidden = scope.resolve(name, ALL_FILES, "type")?.files ?? unit.visible
    const advice =
      (hidden & unit.visible) === 0n
        ? `Import ${quote(this.#names[hidden.toString(2).length - 1]!)}, which defines it.`
        : "Define it, or import the file that defines it and add a reference with that file's name."
    return invalid(`Cannot resolve the type ${quote(name)} of ${user}. ${advice}`)
  }
}

function addField(message: Message, field: Field): void {
  const other = message.byNumber.get(field.number)
  if (other) invalid(`${other.fullName} and ${field.fullName} both have the number ${field.number}. Change one.`)
  message.byNumber.set(field.number, field)
}
