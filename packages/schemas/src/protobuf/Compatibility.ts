/**
 * Decides whether a reader's schema can read a writer's data. Messages are matched by name and fields by number. The
 * comparison covers every message of the writer's file, and the imported messages that their fields use.
 */
import { COMPARISON_STEPS_MAX, INCOMPATIBILITIES_MAX } from "../model/Limits.ts"
import type { Incompatibility } from "../model/SchemaFormat.ts"
import {
  allMessages,
  type Field,
  invalid,
  isMap,
  isNumeric,
  type Message,
  messageOf,
  type Oneof,
  type ProtoFile,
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

/** Returns an own field. `byNumber` also has the extensions. */
function fieldOf(message: Message, number: number): Field | undefined {
  const field = message.byNumber.get(number)
  return field?.extendee === undefined ? field : undefined
}

export function compareFiles(reader: ProtoFile, writer: ProtoFile): ReadonlyArray<Incompatibility> {
  if (reader.package === writer.package) return new Comparison(writer.package).run(reader, writer)
  const [is, was] = [reader, writer].map((file) => (file.package === "" ? "no package" : `the package ${file.package}`))
  const message = `The reader has ${is}, but the writer has ${was}. Keep the package, or use a new subject.`
  return [{ rule: "PACKAGE_CHANGED", path: "package", message }]
}

class Comparison {
  readonly #prefix: string
  readonly #found: Array<Incompatibility> = []
  /** The reader's message for each message of the writer. The map grows while it is visited. */
  readonly #pairs = new Map<Message, Message>()

  constructor(packageName: string) {
    this.#prefix = `${packageName}.`
  }

  run(reader: ProtoFile, writer: ProtoFile): ReadonlyArray<Incompatibility> {
    const readers = new Map(allMessages(reader).map((message) => [message.fullName, message]))
    for (const written of allMessages(writer).filter((message) => !message.mapEntry)) {
      const read = readers.get(written.fullName)
      if (read && !read.mapEntry) this.#pairs.set(written, read)
      else this.#report("MESSAGE_REMOVED", written, "The reader lacks this message of the writer. Keep the message.")
    }
    let steps = 0
    for (const [written, read] of this.#pairs) {
      if (this.#found.length === INCOMPATIBILITIES_MAX) break
      if (++steps > COMPARISON_STEPS_MAX) {
        invalid(`The comparison needs more than ${COMPARISON_STEPS_MAX} steps. Split the schema.`)
      }
      this.#fields(read, written)
      this.#oneofs(read, written)
    }
    return this.#found
  }

  #report(rule: string, { fullName }: { readonly fullName: string }, message: string): void {
    if (this.#found.length === INCOMPATIBILITIES_MAX) return
    const path = fullName.startsWith(this.#prefix) ? fullName.slice(this.#prefix.length) : fullName
    this.#found.push({ rule, path, message })
  }

  #fields(reader: Message, writer: Message): void {
    for (const written of writer.fields) {
      if (!isRequired(written) || fieldOf(reader, written.number)) continue
      const message = `The reader lacks field ${written.number}, which the writer requires. Keep the field.`
      this.#report("REQUIRED_FIELD_REMOVED", written, message)
    }
    for (const read of reader.fields) {
      const written = fieldOf(writer, read.number)
      if (written) this.#types(read, written, read, `Field ${read.number}`)
      if (written && changesNumericLabel(read, written)) {
        const [is, was] = [read, written].map((field) => labelOf(field) || "singular")
        const message = `Field ${read.number} is ${is} in the reader, but ${was} in the writer. Keep the label, or use a new field number.`
        this.#report("FIELD_NUMERIC_LABEL_CHANGED", read, message)
      } else if (isRequired(read) && !isRequired(written)) {
        const message = `The reader requires field ${read.number}, but the writer does not. Make the field optional.`
        this.#report("REQUIRED_FIELD_ADDED", read, message)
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
    if (kind !== kindOf(written)) {
      differ("FIELD_KIND_CHANGED", `a ${kind}`, `a ${kindOf(written)}`, "Keep the type")
    } else if (kind === "map") {
      this.#types(readType.fields[0]!, writtenType.fields[0]!, owner, `The key of field ${owner.number}`)
      this.#types(readType.fields[1]!, writtenType.fields[1]!, owner, `The value of field ${owner.number}`)
    } else if (kind === "scalar") {
      if (groupOf(read) === groupOf(written)) return
      differ("FIELD_SCALAR_KIND_CHANGED", typeText(read), typeText(written), `Use ${groupOf(written).join(" or ")}`)
    } else if (readType.fullName === writtenType.fullName) {
      this.#pairs.set(writtenType, readType)
    } else differ("FIELD_NAMED_TYPE_CHANGED", typeText(read), typeText(written), "Keep the type")
  }

  #oneofs(reader: Message, writer: Message): void {
    // A oneof of the writer continues in the reader's oneof that has its name, or else in one that has its fields.
    const byName = new Map(reader.oneofs.map((oneof) => [oneof.name, oneof]))
    const successors = new Map(writer.oneofs.map((oneof) => [oneof, byName.get(oneof.name)]))
    for (const { oneof, number } of writer.fields) {
      if (oneof && !successors.get(oneof)) successors.set(oneof, fieldOf(reader, number)?.oneof)
    }
    const predecessors = new Map([...successors].map(([written, read]) => [read, written]))
    const firstMoved = new Map<Oneof, Field>()
    for (const written of writer.fields) {
      const read = fieldOf(reader, written.number)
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

/** A field without a label may gain one. It may also lose one, except `repeated`: a singular field skips packed data. */
function changesNumericLabel(read: Field, written: Field): boolean {
  const [is, was] = [labelOf(read), labelOf(written)]
  return isNumeric(read) && isNumeric(written) && is !== was && was !== "" && (is !== "" || was === "repeated")
}
