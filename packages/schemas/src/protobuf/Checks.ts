/**
 * The rules of the language that apply to a linked file. They keep out what clients could not load, and what a
 * descriptor can say but text cannot.
 */
import { standardOption } from "./Options.ts"
import {
  allMessages,
  type Container,
  ENUM_NUMBER_MAX,
  type Enum,
  enumIndex,
  enumOf,
  FIELD_NUMBER_MAX,
  type Field,
  invalid,
  isEdition,
  isMap,
  isNumeric,
  type Message,
  mapEntryName,
  memoized,
  messageOf,
  type ProtoFile,
  quote,
  type Range,
  type Reserved
} from "./ProtoFile.ts"

export function checkFile(file: ProtoFile): void {
  checkContainer(file, [], file)
  for (const message of allMessages(file)) {
    if (message.mapEntry) continue
    checkContainer(message, message.fields, file)
    checkMessage(message, file)
  }
}

/** Confluent's Java library names the entry of `tags` as `tagsEntry`. */
const namesEntry = (name: string, field: Field): boolean =>
  name.toLowerCase() === mapEntryName(field.name).toLowerCase()

function checkContainer(container: Container, fields: ReadonlyArray<Field>, file: ProtoFile): void {
  const unclaimed = new Set(container.messages)
  for (const field of [...fields, ...container.extensions]) {
    checkField(field, file)
    if (!field.isGroup && !isMap(field)) continue
    const type = messageOf(field)
    const fits = field.isGroup
      ? type && !type.mapEntry && /^[A-Z]/.test(type.name) && type.name.toLowerCase() === field.name
      : field.label === "repeated" && field.extendee === undefined && namesEntry(type!.name, field)
    if (fits && unclaimed.delete(type!)) continue
    invalid(
      field.isGroup
        ? `The group ${field.fullName} needs a type of its own, with the same name and a capital first letter.`
        : `The field ${field.fullName} uses the map entry ${type!.fullName} directly. Declare it as map<key, value>.`
    )
  }
  for (const message of unclaimed) if (message.mapEntry) invalid(`No map field uses the entry ${message.fullName}.`)
  for (const type of container.enums) checkEnum(type, file)
}

export function checkMapEntry(entry: Message): void {
  const [key, value] = entry.fields
  const others = [entry.messages, entry.enums, entry.extensions, entry.oneofs, entry.extensionRanges]
  const isPlain = (field: Field | undefined, name: string, number: number): boolean =>
    field?.name === name &&
    field.number === number &&
    (field.label === "" || field.label === "optional") &&
    !field.isGroup &&
    !field.writtenDefault &&
    !isMap(field)
  if (entry.fields.length !== 2 || !isPlain(key, "key", 1) || !isPlain(value, "value", 2) || others.flat().length > 0) {
    invalid(`The map entry ${entry.fullName} must have only the fields key = 1 and value = 2.`)
  }
  if (typeof key!.type !== "string" || ["float", "double", "bytes"].includes(key!.type)) {
    invalid(`The key of the map entry ${entry.fullName} must be an integer, a bool or a string.`)
  }
}

function fieldProblem(field: Field, { syntax }: ProtoFile): string | undefined {
  const { number, label, defaultValue } = field
  if (number < 1 || number > FIELD_NUMBER_MAX || (number >= 19_000 && number <= 19_999)) {
    return `has the number ${number}. Use 1 to ${FIELD_NUMBER_MAX}, except 19000 to 19999`
  }
  if (field.oneof && label !== "") return `is in a oneof, so it cannot be ${label}`
  if (syntax === "proto2" && !field.oneof && label === "") {
    return 'needs a label in proto2. Add optional, required or repeated, or start the file with syntax = "proto3";'
  }
  if (syntax !== "proto2" && (label === "required" || field.isGroup)) {
    return `is ${field.isGroup ? "a group" : label}, which only proto2 allows`
  }
  if (isEdition(syntax) && label === "optional") return "cannot be optional in an edition. Remove the label"
  if (field.extendee !== undefined && label === "required") return "is an extension, so it cannot be required"
  if (standardOption(field.options, "packed") === true && !(label === "repeated" && isNumeric(field))) {
    return "cannot be packed, because it is not a repeated number, bool or enum"
  }
  if (defaultValue === undefined) return undefined
  if (syntax === "proto3") return "has a default, which proto3 does not allow"
  if (label === "repeated" || field.traits!.presence === "implicit")
    return "has no presence, so it cannot have a default"
  const type = enumOf(field)
  return type && !enumIndex(type).names.has(defaultValue as number) ? `has a default outside ${type.name}` : undefined
}

function checkField(field: Field, file: ProtoFile): void {
  const problem = fieldProblem(field, file)
  if (problem !== undefined) invalid(`The field ${field.fullName} ${problem}.`)
}

function checkMessage(message: Message, file: ProtoFile): void {
  const { fullName, fields } = message
  if (standardOption(message.options, "message_set_wire_format") === true) {
    invalid(`${fullName} uses message_set_wire_format, which is not supported. Use an ordinary message.`)
  }
  if (file.syntax === "proto3" && message.extensionRanges.length > 0) {
    invalid(`${fullName} has an extension range, which proto3 does not allow.`)
  }
  checkNumbers(message, fields, [...message.reservedRanges, ...message.extensionRanges], 1, FIELD_NUMBER_MAX)
  const used = new Set(fields.map((field) => field.oneof))
  for (const oneof of message.oneofs)
    if (!used.has(oneof)) invalid(`The oneof ${fullName}.${oneof.name} has no fields.`)
}

function checkEnum(type: Enum, file: ProtoFile): void {
  const { fullName, values } = type
  if (values.length === 0) invalid(`The enum ${fullName} needs at least one value.`)
  if (file.syntax === "proto3" && values[0]!.number !== 0) {
    invalid(`The first value of the enum ${fullName} must be 0 in proto3.`)
  }
  if (enumIndex(type).numbers.size < values.length) invalid(`Two values of the enum ${fullName} have the same name.`)
  for (const { name } of values) {
    if (name === "option" || name === "reserved") invalid(`The enum ${fullName} cannot have a value named ${name}.`)
  }
  if (enumIndex(type).names.size < values.length && standardOption(type.options, "allow_alias") !== true) {
    invalid(`Two values of the enum ${fullName} have the same number. Change one, or set option allow_alias = true.`)
  }
  checkNumbers(type, values, type.reservedRanges, -ENUM_NUMBER_MAX - 1, ENUM_NUMBER_MAX)
}

const sorted = (ranges: ReadonlyArray<Range>): Array<Range> => ranges.toSorted((a, b) => a.first - b.first)

/** The ranges must be sorted. */
function isInRanges(ranges: ReadonlyArray<Range>, number: number): boolean {
  let low = 0
  let high = ranges.length
  while (low < high) {
    const middle = (low + high) >>> 1
    if (ranges[middle]!.last < number) low = middle + 1
    else high = middle
  }
  return low < ranges.length && ranges[low]!.first <= number
}

const extensionRangesOf = memoized((message: Message) => sorted(message.extensionRanges))

export const allowsExtension = (message: Message, number: number): boolean =>
  isInRanges(extensionRangesOf(message), number)

function checkNumbers(
  { fullName, reservedNames }: Reserved & { readonly fullName: string },
  members: ReadonlyArray<{ readonly name: string; readonly number: number }>,
  setAside: ReadonlyArray<Range>,
  min: number,
  max: number
): void {
  const ranges = sorted(setAside)
  ranges.forEach(({ first, last }, at) => {
    const range = `The range ${first} to ${last} of ${fullName}`
    if (first < min || last > max || first > last) invalid(`${range} must ascend and lie between ${min} and ${max}.`)
    if (at > 0 && first <= ranges[at - 1]!.last) invalid(`${range} overlaps another range.`)
  })
  for (const name of reservedNames) {
    if (!/^[A-Za-z_]\w{0,1023}$/.test(name)) invalid(`${fullName} reserves ${quote(name)}, which is not a valid name.`)
  }
  const names = new Set(reservedNames)
  for (const { name, number } of members) {
    if (names.has(name)) invalid(`${fullName}.${name} has a reserved name. Choose another name.`)
    if (isInRanges(ranges, number)) invalid(`${fullName}.${name} has the reserved number ${number}. Choose another.`)
  }
}
