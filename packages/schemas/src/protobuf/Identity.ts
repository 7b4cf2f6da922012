/**
 * Decides which versions a lookup finds. An identity is the printed file without the differences that clients' libraries
 * introduce, and with the index of each message.
 *
 * A client that sends text counts the messages of the text, and one that sends a descriptor also counts map entries and
 * groups. A version therefore has identities of both kinds, and a request only those of its own kind.
 */
import type { Role } from "../model/SchemaFormat.ts"
import { compilerOrder, type MessageOrder } from "./DescriptorWriter.ts"
import { isDescriptor, type ProtobufSchema } from "./Linker.ts"
import { isCustomOption, optionTexts, pathText } from "./OptionPrinter.ts"
import { printFile } from "./Printer.ts"
import {
  type Assignment,
  allMessages,
  type Container,
  type Field,
  isEdition,
  type Literal,
  type Message,
  messageOf,
  type ProtoFile,
  withoutMapEntries
} from "./ProtoFile.ts"

interface View {
  readonly form: "text" | "descriptor"
  readonly order: MessageOrder
  readonly normalize: boolean
  /** Leaves only what remains when Confluent's Java library converts the file from that form. */
  readonly isConverted: boolean
}

const LOST_IN_CONVERSION =
  /^(?:lazy|unverified_lazy|weak|message_set_wire_format|deprecated_legacy_json_field_conflicts) |^features\.\(|^\([\w.]+\) = \{\}$/

const textOrder: MessageOrder = ({ messages }) => messages.filter((one) => one.mapEntry !== "implied")
const entriesLast: MessageOrder = ({ messages }) => sortedBy(messages, (one) => Number(one.mapEntry === "implied"))

/**
 * Returns the order of the nested messages in the descriptor of a stored version. Confluent's registry prints fields
 * before messages, so its text does not tell where the compiler put a map's entry. It puts the entries last in its
 * descriptors, and the records of such a version were read that way.
 */
export function servedOrder({ file, text }: ProtobufSchema): MessageOrder {
  const matters = allMessages(file).some((one) => entriesLast(one).some((inner, at) => inner !== one.messages[at]))
  return matters && !isDescriptor(text) && text !== printFile(file, "plain") ? entriesLast : compilerOrder
}

export function identitiesOf(schema: ProtobufSchema, normalize: boolean, role: Role): ReadonlyArray<string> {
  const identities = printAll(schema, normalize, role)
  if (schema.problem === undefined) return identities
  // The invalid part of a request may be missing from the print, so the request must not find a valid version.
  const marked = identities.map((one) => `invalid ${one}`)
  return role === "version" ? [...identities, ...marked] : marked
}

function printAll(schema: ProtobufSchema, normalize: boolean, role: Role): ReadonlyArray<string> {
  const { file } = schema
  const identity = (form: View["form"], order: MessageOrder, isConverted = false): string =>
    print(file, { form, order, normalize, isConverted })
  if (role === "version") {
    const text = identity("text", textOrder)
    // Java cannot parse an edition, so the readers of such a version use its descriptor.
    const converted = identity("text", isEdition(file.syntax) ? compilerOrder : textOrder, true)
    // Java reads an escaped byte above 127 as a character, and sends it back as two bytes of UTF-8.
    const reencoded = converted.replace(/\\([23])([0-7]{2})/g, "\\30$1\\2$2")
    const orders = [...new Set([compilerOrder, servedOrder(schema)])]
    return [
      text,
      ...[...new Set([converted, reencoded])].map(forLookups),
      ...orders.map((order) => identity("descriptor", order)),
      // Another registry has normalized the positions of the map entries away, so its clients may have any.
      ...(normalize && orders.includes(entriesLast) ? [forLookups(identity("descriptor", entriesLast))] : [])
    ]
  }
  if (isDescriptor(schema.text)) {
    const inOrder = (order: MessageOrder): Array<string> =>
      [false, true].map((isConverted) => identity("descriptor", order, isConverted))
    return [...inOrder(compilerOrder), ...(normalize && role === "lookup" ? inOrder(entriesLast).map(forLookups) : [])]
  }
  // A Java client that normalizes does not count the map entries that it declares.
  const text = identity("text", normalize ? withoutMapEntries : textOrder)
  return role === "lookup" ? [text, forLookups(text)] : [text]
}

const forLookups = (identity: string): string => `converted ${identity}`

function print(file: ProtoFile, view: View): string {
  const { form, normalize, isConverted } = view
  const syntax = isConverted && isEdition(file.syntax) ? "proto2" : file.syntax
  const imports = file.imports.filter(
    ({ modifier, isMissing }) =>
      (!isConverted || modifier === "" || modifier === "public") && (form === "text" || !isMissing)
  )
  const arranged = {
    ...file,
    ...arrange(file, [], view, syntax !== file.syntax),
    syntax,
    imports: sortedBy(imports, (one) => one.modifier)
  }
  const text = printFile(arranged, normalize ? "normalized" : "plain", (options, _, spend) => {
    // A descriptor cannot have an option without a definition.
    const written = form === "text" ? options.written.map(({ path, value }) => ({ path, value: listed(value) })) : []
    const texts = optionTexts({ ...options, written }, normalize, spend)
    return texts.filter((one) => keepsOption(one, view))
  })
  return `${form}\n${text}`
}

function keepsOption(text: string, { form, isConverted }: View): boolean {
  if (isConverted && LOST_IN_CONVERSION.test(text)) return false
  // Each library knows other parts of feature_support.
  return form === "text" || !(text.startsWith("feature_support ") || (isConverted && isCustomOption(text)))
}

type Members = Pick<Message, "fields" | "messages" | "enums" | "extensions">

/** Returns copies of the members in the order in which Java prints them. A message's name gets its index. */
function arrange(container: Container, fields: ReadonlyArray<Field>, view: View, dropsEdition: boolean): Members {
  const { form, order, normalize, isConverted } = view
  const keepsGroups = form === "text" || !isConverted
  const groupFields = [...fields, ...container.extensions].filter((one) => one.isGroup)
  const groups = new Set(groupFields.map(messageOf))
  const counted = order(container).filter((one) => form !== "text" || !groups.has(one))
  const indexes = new Map(counted.map((one, at) => [one, at]))
  const message = (one: Message): Message => ({
    ...one,
    ...arrange(one, one.fields, view, dropsEdition),
    name: `${one.name}@${indexes.get(one) ?? ""}`,
    visibility: dropsEdition ? undefined : one.visibility
  })
  const unprinted = new Set(container.messages)
  const field = (one: Field): Field => {
    const isGroup = one.isGroup && keepsGroups && unprinted.delete(messageOf(one)!)
    const label = dropsEdition && one.label === "" && !one.oneof ? "optional" : one.label
    return { ...one, label, isGroup, type: isGroup ? message(messageOf(one)!) : one.type }
  }
  const oneofRanks = new Map([...new Set(fields.map((one) => one.oneof))].map((oneof, at) => [oneof, at + 1]))
  const rank = (one: Field): number => 2 * (one.oneof ? oneofRanks.get(one.oneof)! : 0) + Number(one.isGroup)
  return {
    fields: sortedBy(fields.map(field), normalize ? (one) => one.number : rank),
    extensions: sortedBy(
      container.extensions.map(field).filter((one) => !(isConverted && one.isGroup)),
      (one) => one.extendee!
    ),
    messages: [...unprinted].filter((one) => !one.mapEntry).map(message),
    enums: container.enums.map((one) => ({
      ...one,
      visibility: dropsEdition ? undefined : one.visibility,
      values: normalize ? sortedBy(one.values, ({ name }) => name) : one.values
    }))
  }
}

/** Java turns a repeated name in an option into a list, and sorts the names when it normalizes. */
function listed(value: Literal): Literal {
  if (value.kind !== "message") return value
  const groups = Map.groupBy(value.entries, ({ path }) => pathText(path, "[", "]"))
  const entries = sortedBy([...groups], ([name]) => name).map(([, group]): Assignment => {
    const items = group.flatMap(({ value }) => (value.kind === "list" ? value.items : [value]))
    return { path: group[0]!.path, value: { kind: "list", items: items.map(listed) } }
  })
  return { kind: "message", entries }
}

function sortedBy<Item>(items: ReadonlyArray<Item>, keyOf: (item: Item) => string | number): Array<Item> {
  return items.toSorted((a, b) => Number(keyOf(a) > keyOf(b)) - Number(keyOf(a) < keyOf(b)))
}
