/**
 * Decides whether a reader's schema can read a writer's data. Messages are matched by name and fields by number. The
 * comparison covers every message of the writer's file, and the imported messages that their fields use. An
 * extension counts as a field of the message that it extends.
 */
import { COMPARISON_STEPS_MAX, INCOMPATIBILITIES_MAX } from "../model/Limits.ts"
import type { Incompatibility } from "../model/SchemaFormat.ts"
import type { ProtobufSchema } from "./Linker.ts"
import {
  allMessages,
  type Enum,
  enumIndex,
  enumOf,
  type Field,
  invalid,
  isMap,
  isNumeric,
  type Message,
  memoized,
  messageOf,
  type Oneof,
  type Scalar,
  typeNameOf
} from "./ProtoFile.ts"

/** The types in a group have the same encoding. An enum is encoded as an int32. */
const SCALAR_GROUPS: ReadonlyArray<ReadonlyArray<Scalar>> = [
  ["int32", "int64", "uint32", "uint64", "bool"],
  ["sint32", "sint64"],
  ["string", "bytes"],
  ["fixed32", "sfixed32"],
  ["fixed64", "sfixed64"],
  ["float"],
  ["double"]
]

const groupOf = ({ type }: Field): ReadonlyArray<Scalar> =>
  SCALAR_GROUPS.find((group) => group.includes(typeof type === "string" ? type : "int32"))!

const kindOf = (field: Field): string =>
  isMap(field) ? "map" : field.traits!.isDelimited ? "group" : messageOf(field) ? "message" : "scalar"

const isRequired = (field: Field | undefined): boolean => field?.traits?.presence === "required"
const labelOf = (field: Field): string => (isRequired(field) ? "required" : field.label)
const typeText = (field: Field): string => typeNameOf(field).replace(/^\./, "")

const isUnresolved = ({ type }: Field): boolean => typeof type !== "string" && type.kind === "name"

export function compareSchemas(reader: ProtobufSchema, writer: ProtobufSchema): ReadonlyArray<Incompatibility> {
  if (reader.file.package === writer.file.package) return new Comparison(writer.file.package).run(reader, writer)
  const [is, was] = [reader, writer].map(({ file }) =>
    file.package === "" ? "no package" : `the package ${file.package}`
  )
  const message = `The reader has ${is}, but the writer has ${was}. Keep the package, or use a new subject.`
  return [{ rule: "PACKAGE_CHANGED", path: "package", message }]
}

class Comparison {
  readonly #prefix: string
  readonly #found: Array<Incompatibility> = []
  /** The messages to compare. The list grows while it is visited. */
  readonly #pairs: Array<readonly [read: Message, written: Message]> = []
  readonly #readersOf = new Map<Message, Set<Message>>()
  #steps = 0

  constructor(packageName: string) {
    this.#prefix = `${packageName}.`
  }

  run(reader: ProtobufSchema, writer: ProtobufSchema): ReadonlyArray<Incompatibility> {
    const readers = new Map(allMessages(reader.recordFile).map((message) => [message.localName, message]))
    for (const written of allMessages(writer.recordFile).filter((message) => !message.mapEntry)) {
      const read = readers.get(written.localName)
      if (read && !read.mapEntry) this.#pair(read, written)
      // A file that only forwards an import may stop forwarding a message.
      else if (writer.recordFile === writer.file) {
        this.#report("MESSAGE_REMOVED", written, "The reader lacks this message of the writer. Keep the message.")
      }
    }
    for (const [read, written] of this.#pairs) {
      if (this.#found.length === INCOMPATIBILITIES_MAX) break
      this.#fields(read, written)
      this.#oneofs(read, written)
    }
    return this.#found
  }

  #pair(read: Message, written: Message): void {
    const readers = this.#readersOf.getOrInsertComputed(written, () => new Set())
    if (readers.has(read)) return
    readers.add(read)
    this.#pairs.push([read, written])
    // A message can have a counterpart in each package, and its fields are then visited again for each.
    this.#steps += read.fullName === written.fullName ? 1 : 1 + read.byNumber.size + written.byNumber.size
    if (this.#steps > COMPARISON_STEPS_MAX) {
      invalid(`The comparison needs more than ${COMPARISON_STEPS_MAX} steps. Split the schema.`)
    }
  }

  #report(rule: string, { fullName }: { readonly fullName: string }, message: string): void {
    if (this.#found.length === INCOMPATIBILITIES_MAX) return
    const path = fullName.startsWith(this.#prefix) ? fullName.slice(this.#prefix.length) : fullName
    this.#found.push({ rule, path, message })
  }

  #fields(reader: Message, writer: Message): void {
    for (const written of writer.fields) {
      if (!isRequired(written) || reader.byNumber.get(written.number)) continue
      const message = `The reader lacks field ${written.number}, which the writer requires. Keep the field.`
      this.#report("REQUIRED_FIELD_REMOVED", written, message)
    }
    for (const read of reader.byNumber.values()) {
      const written = writer.byNumber.get(read.number)
      if (written) this.#types(read, written, read, `Field ${read.number}`)
      if (written && changesNumericLabel(read, written)) {
        const [is, was] = [read, written].map((field) => labelOf(field) || "singular")
        const message = `Field ${read.number} is ${is} in the reader, but ${was} in the writer. Keep the label, or use a new field number.`
        this.#report("FIELD_NUMERIC_LABEL_CHANGED", read, message)
      } else if (isRequired(read) && !isRequired(written)) {
        const message = `The reader requires field ${read.number}, but the writer does not. Make the field optional.`
        this.#report("REQUIRED_FIELD_ADDED", read, message)
      } else if (written && isRequired(read) && dropsEnumValues(read, written)) {
        const message = `The reader requires field ${read.number}, but its enum lacks a number that the writer can set. Keep all values of the enum.`
        this.#report("REQUIRED_ENUM_VALUE_REMOVED", read, message)
      }
    }
  }

  #types(read: Field, written: Field, owner: Field, subject: string): void {
    const differ = (rule: string, is: string, was: string, advice: string): void => {
      const message = `${subject} is ${is} in the reader, but ${was} in the writer. ${advice}, or use a new field number.`
      this.#report(rule, owner, message)
    }
    const [readType, writtenType] = [messageOf(read)!, messageOf(written)!]
    const kind = kindOf(read)
    if (isUnresolved(read) || isUnresolved(written)) {
      // A version from another registry can lack a type's definition, so that only the names can be compared.
      const [is, was] = [typeText(read), typeText(written)]
      if (is.split(".").at(-1) !== was.split(".").at(-1)) differ("FIELD_NAMED_TYPE_CHANGED", is, was, "Keep the type")
    } else if (kind !== kindOf(written)) {
      differ("FIELD_KIND_CHANGED", `a ${kind}`, `a ${kindOf(written)}`, "Keep the type")
    } else if (kind === "map") {
      this.#types(readType.fields[0]!, writtenType.fields[0]!, owner, `The key of field ${owner.number}`)
      this.#types(readType.fields[1]!, writtenType.fields[1]!, owner, `The value of field ${owner.number}`)
    } else if (read.traits!.checksUtf8 && written.type === "bytes") {
      differ("FIELD_SCALAR_KIND_CHANGED", "string", "bytes", "The reader fails on invalid UTF-8. Keep the type")
    } else if (kind === "scalar") {
      if (groupOf(read) === groupOf(written)) return
      differ("FIELD_SCALAR_KIND_CHANGED", typeText(read), typeText(written), `Use ${groupOf(written).join(" or ")}`)
    } else if (readType.localName === writtenType.localName || readType.fullName === writtenType.fullName) {
      this.#pair(readType, writtenType)
    } else differ("FIELD_NAMED_TYPE_CHANGED", typeText(read), typeText(written), "Keep the type")
  }

  #oneofs(reader: Message, writer: Message): void {
    // A oneof of the writer continues in the reader's oneof that has its name, or else in one that has its fields.
    const byName = new Map(reader.oneofs.map((oneof) => [oneof.name, oneof]))
    const successors = new Map(writer.oneofs.map((oneof) => [oneof, byName.get(oneof.name)]))
    for (const { oneof, number } of writer.fields) {
      if (oneof && !successors.get(oneof)) successors.set(oneof, reader.byNumber.get(number)?.oneof)
    }
    const predecessors = new Map([...successors].map(([written, read]) => [read, written]))
    const firstMoved = new Map<Oneof, Field>()
    for (const written of writer.byNumber.values()) {
      const read = reader.byNumber.get(written.number)
      const successor = written.oneof && successors.get(written.oneof)
      if (successor && read?.oneof !== successor) {
        const message = `Field ${written.number} is in the writer's oneof ${written.oneof!.name}, but not in the reader's. Keep the field in the oneof.`
        this.#report("ONEOF_FIELD_REMOVED", written, message)
      }
      if (!read?.oneof) continue
      const predecessor = predecessors.get(read.oneof)
      const other = firstMoved.get(read.oneof)
      if (predecessor && predecessor !== written.oneof) {
        const message = `The reader has field ${read.number} in the oneof ${read.oneof.name}, but the writer can set it together with that oneof. Keep the field outside the oneof.`
        this.#report("FIELD_MOVED_TO_EXISTING_ONEOF", read, message)
      } else if (!predecessor && other) {
        const message = `The reader has fields ${other.number} and ${read.number} in the oneof ${read.oneof.name}, but the writer can set both. Move at most one field into a new oneof.`
        this.#report("MULTIPLE_FIELDS_MOVED_TO_ONEOF", read, message)
      } else firstMoved.set(read.oneof, read)
    }
  }
}

/** Tells whether the writer can set a number that the reader's closed enum treats as an unknown field. */
function dropsEnumValues(read: Field, written: Field): boolean {
  const [is, was] = [enumOf(read), enumOf(written)]
  if (!is?.isClosed || isUnresolved(written)) return false
  if (written.type === "bool") return ![0, 1].every((number) => enumIndex(is).names.has(number))
  return !was?.isClosed || !hasAllValues(is)(was)
}

const hasAllValues = memoized((read: Enum) =>
  memoized((written: Enum) => written.values.every(({ number }) => enumIndex(read).names.has(number)))
)

/** A field without a label may gain one. It may also lose one, except `repeated`: a singular field skips packed data. */
function changesNumericLabel(read: Field, written: Field): boolean {
  const [is, was] = [labelOf(read), labelOf(written)]
  return isNumeric(read) && isNumeric(written) && is !== was && was !== "" && (is !== "" || was === "repeated")
}
