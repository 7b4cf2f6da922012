/**
 * Reads a schema and its imports, resolves their names, interprets their options and checks the result.
 *
 * Other registries store files that break the language's rules, and those versions must stay usable. The linker
 * therefore notes the first broken rule and continues. It throws only for bad grammar, import cycles and limits.
 */
import type { FileDescriptorProto } from "@bufbuild/protobuf/wkt"
import { REFERENCES_MAX, SOURCE_BYTES_MAX } from "../model/Limits.ts"
import { InvalidSchema, type SchemaSource } from "../model/SchemaFormat.ts"
import { builtInFile } from "./BuiltInFiles.ts"
import { allowsExtension, checkFile, checkMapEntry } from "./Checks.ts"
import { decodeDescriptor, readDescriptor } from "./DescriptorReader.ts"
import { isClosed, linkOptions, traitsOf } from "./Options.ts"
import {
  allMessages,
  type Container,
  type Enum,
  type Field,
  invalid,
  isMap,
  type Message,
  mapEntryName,
  messageOf,
  type Options,
  type ProtoFile,
  problemOf,
  quote
} from "./ProtoFile.ts"
import { scalarValue } from "./Scalars.ts"
import { ALL_FILES, type Definition, Scope } from "./Scope.ts"
import { readText } from "./TextReader.ts"

export interface ProtobufSchema {
  readonly file: ProtoFile
  /** The names that the file and its imports define. */
  readonly root: Scope
  readonly text: string
  /** The file whose messages the records have. A file that is only one public import stands for the imported file. */
  readonly recordFile: ProtoFile
  /** Why the schema cannot be registered. */
  readonly problem: string | undefined
  /** Why the type of a field is unknown, so that the schema has no descriptor and no codec. */
  readonly missingType: string | undefined
}

/** A descriptor repeats the full name of a type at each use, so a short text could make a huge one. */
const TYPE_NAME_CHARACTERS_MAX = 2 * SOURCE_BYTES_MAX
const DESCRIPTOR_FILE = "google/protobuf/descriptor.proto"
const META_FILE = "confluent/meta.proto"

/** Throws `InvalidSchema`. */
export function link(source: SchemaSource): ProtobufSchema {
  const linker = new Linker(source.references)
  const { file } = linker.add(source.text, "the schema itself")
  const { root, problem, missingType } = linker
  const [first, second] = file.imports
  const forwards = file.messages.length + file.enums.length === 0 && first?.modifier === "public" && !second
  const recordFile = (forwards && linker.imported.get(first.name)?.file) || file
  return { file, root, text: source.text, recordFile, problem, missingType }
}

/** Every statement of a text has a semicolon or a brace, and base64 has neither. */
export const isDescriptor = (text: string): boolean => /^(?!\/\/)[\w+/\r\n=-]+$/.test(text.trim())

function read(source: string | FileDescriptorProto): ProtoFile {
  if (typeof source !== "string") return readDescriptor(source)
  const trimmed = source.trim()
  if (trimmed === "") invalid("The schema is empty. Send .proto text or a base64 FileDescriptorProto.")
  return isDescriptor(trimmed) ? readDescriptor(decodeDescriptor(trimmed)) : readText(source.toWellFormed())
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
  readonly lastSteps: Array<() => void>
}

interface Linked {
  readonly file: ProtoFile
  /** The files that an import makes visible: the file itself and its public imports. */
  readonly exported: bigint
}

class Linker {
  readonly root = new Scope()
  readonly imported = new Map<string, Linked>()
  problem: string | undefined
  missingType: string | undefined
  #missingImport: string | undefined
  readonly #references: ReadonlyMap<string, string>
  readonly #importing = new Set<string>()
  readonly #names: Array<string> = []
  readonly #optionTypes = new Map<string, Message>()
  #hasAllReferences = false
  #typeNameCharacters = 0

  constructor(references: SchemaSource["references"]) {
    this.#references = new Map(references.map(({ name, text }) => [name, text]))
  }

  add(source: string | FileDescriptorProto, name: string): Linked {
    const file = this.#blame(name, () => read(source))
    file.imports = [...new Map(file.imports.map((one) => [one.name, one])).values()]
    let visible = 0n
    let exported = 0n
    for (const one of file.imports) {
      const files = this.#import(one.name)
      one.isMissing = files === 0n
      visible |= files
      if (one.modifier === "public") exported |= files
    }
    // Kafka Connect's converter can use these options without the import, and a descriptor would then lose them.
    if (!file.package.startsWith("confluent") && !this.root.descend("confluent.Meta") && usesMeta(file)) {
      file.imports.push({ name: META_FILE, modifier: "" })
      visible |= this.#import(META_FILE)
    }
    const bit = 1n << BigInt(this.#names.push(name) - 1)
    this.#blame(name, () =>
      this.#link({ file, bit, visible: visible | bit, typeSteps: [], optionSteps: [], lastSteps: [] })
    )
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

  /** Returns false if `run` finds a rule broken. An imported file is already stored, so its rules do not count. */
  readonly #attempt = (run: () => void): boolean => {
    const problem = problemOf(run)
    if (this.#importing.size === 0) this.problem ??= problem
    return problem === undefined
  }

  #declare(unit: Unit, scope: Scope, name: string, definition: Definition): Scope {
    return scope.declare(name, definition, unit.bit, (reason) => {
      this.problem ??= reason
    })
  }

  /** Returns the files that become visible. A missing file matters only if the schema uses its types. */
  #import(name: string): bigint {
    if (this.imported.has(name)) return this.imported.get(name)!.exported
    if (this.#importing.has(name)) invalid(`The file ${quote(name)} imports itself, directly or through other files.`)
    if (this.#importing.size > REFERENCES_MAX) invalid(`A chain of imports has more than ${REFERENCES_MAX} files.`)
    const source = this.#references.get(name) ?? builtInFile(name)
    if (source === undefined) {
      this.#missingImport ??= name
      return 0n
    }
    this.#importing.add(name)
    const linked = this.add(source, name)
    this.#importing.delete(name)
    this.imported.set(name, linked)
    return linked.exported
  }

  #link(unit: Unit): void {
    const { file } = unit
    const scope = this.root.declarePackage(file, unit.bit)
    this.#options(unit, scope, file.options, "File", "The file")
    this.#container(unit, scope, file)
    this.#services(unit, scope)
    for (const step of unit.typeSteps) step()
    const messages = allMessages(file)
    for (const one of messages) if (one.mapEntry && !this.#attempt(() => checkMapEntry(one))) one.mapEntry = undefined
    for (const step of unit.optionSteps) step()
    const maps = new Map(messages.flatMap(({ fields }) => fields.filter(isMap)).map((one) => [messageOf(one), one]))
    for (const message of messages) {
      message.localName = message.fullName.slice(file.package === "" ? 0 : file.package.length + 1)
      for (const field of message.fields) field.traits = traitsOf(field, maps.get(message), file)
    }
    for (const { extensions, enums } of [file, ...messages]) {
      for (const field of extensions) field.traits = traitsOf(field, undefined, file)
      for (const type of enums) type.isClosed = isClosed(type, file)
    }
    for (const step of unit.lastSteps) step()
    if (this.#importing.size === 0) this.#attempt(() => checkFile(file))
  }

  #container(unit: Unit, scope: Scope, container: Container): void {
    for (const message of container.messages) {
      const inner = this.#declare(unit, scope, message.name, message)
      this.#options(unit, scope, message.options, "Message", message.fullName)
      for (const options of new Set(message.extensionRanges.map((range) => range.options))) {
        this.#options(unit, scope, options, "ExtensionRange", message.fullName)
      }
      for (const { name, options } of message.oneofs) {
        this.#options(unit, inner, options, "Oneof", this.#declare(unit, inner, name, { kind: "member" }).fullName)
      }
      for (const field of message.fields) {
        this.#field(unit, inner, field)
        this.#attempt(() => addField(message, field))
      }
      this.#container(unit, inner, message)
    }
    for (const type of container.enums) {
      this.#options(unit, scope, type.options, "Enum", this.#declare(unit, scope, type.name, type).fullName)
      for (const { name, options } of type.values) {
        this.#options(unit, scope, options, "EnumValue", this.#declare(unit, scope, name, { kind: "value" }).fullName)
      }
    }
    for (const field of container.extensions) {
      this.#field(unit, scope, field)
      unit.typeSteps.push(() => {
        const extendee = this.#message(unit, scope, field.extendee!, field.fullName)
        field.extendee = extendee?.fullName ?? withoutDot(field.extendee!)
        if (extendee) this.#attempt(() => this.#extend(extendee, field))
      })
    }
  }

  #field(unit: Unit, scope: Scope, field: Field): void {
    this.#declare(unit, scope, field.name, field)
    this.#options(unit, scope, field.options, "Field", field.fullName)
    unit.typeSteps.push(() => {
      const { type, writtenDefault, fullName } = field
      if (typeof type !== "string") field.type = this.#type(unit, scope, type.name, fullName) ?? type
      const hasOwnType =
        messageOf(field)?.name.toLowerCase() === field.name &&
        scope.child(messageOf(field)!.name)?.definition === field.type
      if (field.isGroup && !hasOwnType) invalid(`The group ${fullName} needs a type of its own, with the same name.`)
      // The printed map implies an entry with the standard name, so that name must be free.
      if (isMap(field) && field.label === "repeated" && messageOf(field)!.name !== mapEntryName(field.name)) {
        this.#declare(unit, scope, mapEntryName(field.name), { kind: "member" })
      }
      if (writtenDefault === undefined) return
      this.#attempt(() => {
        field.defaultValue = scalarValue(field, writtenDefault, `The default of ${fullName}`)
      })
    })
  }

  #extend(extendee: Message, field: Field): void {
    if (!allowsExtension(extendee, field.number)) {
      invalid(`The number ${field.number} of ${field.fullName} is not in an extension range of ${extendee.fullName}.`)
    }
    addField(extendee, field)
    if (!/^google\.protobuf\.(?:\w+Options|FeatureSet)$/.test(extendee.fullName)) return
    const options = this.#optionType(extendee.name)
    if (options && !options.byNumber.has(field.number)) options.byNumber.set(field.number, field)
  }

  #services(unit: Unit, scope: Scope): void {
    for (const service of unit.file.services) {
      const inner = this.#declare(unit, scope, service.name, { kind: "service" })
      this.#options(unit, scope, service.options, "Service", inner.fullName)
      for (const { name, input, output, options } of service.methods) {
        const { fullName } = this.#declare(unit, inner, name, { kind: "member" })
        this.#options(unit, inner, options, "Method", fullName)
        unit.typeSteps.push(() => {
          for (const side of [input, output]) {
            side.type = this.#message(unit, scope, side.type, fullName)?.fullName ?? withoutDot(side.type)
          }
        })
      }
    }
  }

  #options(unit: Unit, scope: Scope, options: Options, kind: string, owner: string): void {
    if (options.written.length === 0 && options.bytes === undefined) return
    const site = { scope, visible: unit.visible, owner, attempt: this.#attempt, lastSteps: unit.lastSteps }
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

  #message(unit: Unit, scope: Scope, name: string, user: string): Message | undefined {
    const type = this.#type(unit, scope, name, user)
    return type?.kind === "enum" ? invalid(`${user} needs a message, but ${type.fullName} is an enum.`) : type
  }

  /** Confluent's registry finds a type in any reference, even if the file does not import it. */
  #notImported(scope: Scope, name: string): Scope | undefined {
    if (this.#importing.size === 0 && !this.#hasAllReferences) {
      this.#hasAllReferences = true
      for (const reference of this.#references.keys()) this.#import(reference)
    }
    return scope.resolve(name, ALL_FILES, "type")
  }

  #type(unit: Unit, scope: Scope, name: string, user: string): Message | Enum | undefined {
    const found = scope.resolve(name, unit.visible, "type") ?? this.#notImported(scope, name)
    const type = found?.definition
    const unresolved = (advice: string): string => `Cannot resolve the type ${quote(name)} of ${user}. ${advice}`
    if (type?.kind !== "message" && type?.kind !== "enum") {
      this.missingType ??= unresolved(
        this.#missingImport === undefined
          ? "Define it, or import the file that defines it and add a reference with that file's name."
          : `Cannot resolve the import ${quote(this.#missingImport)}. Register that file, and add a reference with that name.`
      )
      this.problem ??= this.missingType
      return undefined
    }
    if ((found!.files & unit.visible) === 0n && this.#importing.size === 0) {
      this.problem ??= unresolved(
        `Import ${quote(this.#names[found!.files.toString(2).length - 1]!)}, which defines it.`
      )
    }
    this.#typeNameCharacters += type.fullName.length
    if (this.#typeNameCharacters <= TYPE_NAME_CHARACTERS_MAX) return type
    return invalid(`The full names of all used types exceed ${TYPE_NAME_CHARACTERS_MAX} characters. Use shorter names.`)
  }
}

const withoutDot = (name: string): string => name.replace(/^\./, "")

function addField(message: Message, field: Field): void {
  const other = message.byNumber.get(field.number)
  if (other) invalid(`${other.fullName} and ${field.fullName} both have the number ${field.number}. Change one.`)
  message.byNumber.set(field.number, field)
}
