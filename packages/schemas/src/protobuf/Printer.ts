/**
 * Prints a linked file as .proto text, without comments and with full type names.
 *
 * A compiler puts the message that a map or a group implies among the nested messages, at the position of the field.
 * Records identify their message by that position, so the printer interleaves fields and messages to preserve it.
 */
import { SOURCE_BYTES_MAX } from "../model/Limits.ts"
import { isCustomOption, optionTexts } from "./OptionPrinter.ts"
import {
  type Container,
  camelCase,
  countsMapEntries,
  ENUM_NUMBER_MAX,
  type Enum,
  FIELD_NUMBER_MAX,
  type Field,
  invalid,
  isEdition,
  isMap,
  type Message,
  type Method,
  messageOf,
  type Oneof,
  type Options,
  type ProtoFile,
  type Range,
  type Reserved,
  type Service,
  typeNameOf
} from "./ProtoFile.ts"
import { defaultText, stringLiteral } from "./Scalars.ts"

/**
 * The style `withEntries` declares the map entries that shift a message's index. The style `withoutExtensions` omits
 * extensions, their ranges and custom options.
 */
type Style = "plain" | "withEntries" | "normalized" | "withoutExtensions"

export const printFile = (file: ProtoFile, style: Style, printOptions = optionTexts): string =>
  new Printer(file, style, printOptions).print()

const compare = (a: string | number, b: string | number): number => Number(a > b) - Number(a < b)
const byName = (a: { readonly name: string }, b: { readonly name: string }): number => compare(a.name, b.name)

const headOf = ({ visibility, kind, name }: Message | Enum): string => `${visibility ?? ""} ${kind} ${name}`.trimStart()

const rangeText = ({ first, last }: Range, max: number): string =>
  first === last ? `${first}` : `${first} to ${last === max ? "max" : last}`

/** Splits fields into statements: a single field, or all fields of a oneof. */
function statementsOf(fields: ReadonlyArray<Field>): Array<Array<Field>> {
  const statements = new Map<Field | Oneof, Array<Field>>()
  for (const field of fields) {
    const key = field.oneof ?? field
    if (statements.has(key)) statements.get(key)!.push(field)
    else statements.set(key, [field])
  }
  return [...statements.values()]
}

class Printer {
  readonly #file: ProtoFile
  readonly #normalize: boolean
  readonly #hasExtensions: boolean
  readonly #countedEntries: "declared" | "implied"
  readonly #printOptions: typeof optionTexts
  readonly #lines: Array<string> = []
  #indent = ""
  #characters = 0
  #wantsGap = false

  constructor(file: ProtoFile, style: Style, printOptions: typeof optionTexts) {
    this.#printOptions = printOptions
    this.#file = file
    this.#normalize = style === "normalized"
    this.#hasExtensions = style !== "withoutExtensions"
    this.#countedEntries = style === "withEntries" ? "implied" : "declared"
  }

  print(): string {
    const file = this.#file
    this.#line(`${isEdition(file.syntax) ? "edition" : "syntax"} = "${file.syntax}";`)
    if (file.package !== "") this.#line(`package ${file.package};`)
    this.#wantsGap = true
    // protoc requires the imports of options to be last.
    const imports = this.#sorted(file.imports, byName).toSorted(
      (a, b) => Number(a.modifier === "option") - Number(b.modifier === "option")
    )
    for (const { name, modifier } of imports) {
      this.#line(`import ${modifier && `${modifier} `}${stringLiteral(name)};`)
    }
    this.#wantsGap = true
    this.#optionStatements(file.options)
    this.#members(file, [])
    for (const service of this.#sorted(file.services, byName)) this.#service(service)
    return `${this.#lines.join("\n")}\n`
  }

  #sorted<Item>(items: ReadonlyArray<Item>, order: (a: Item, b: Item) => number): ReadonlyArray<Item> {
    return this.#normalize ? items.toSorted(order) : items
  }

  #check(characters: number): void {
    if (characters > SOURCE_BYTES_MAX) {
      invalid(`With full names, the schema is longer than ${SOURCE_BYTES_MAX} characters. Split it or shorten names.`)
    }
  }

  #line(text: string): void {
    if (this.#wantsGap && !this.#lines.at(-1)!.endsWith("{")) this.#lines.push("")
    this.#wantsGap = false
    this.#characters += this.#indent.length + text.length
    this.#check(this.#characters)
    this.#lines.push(this.#indent + text)
  }

  #block(head: string, options: Options | undefined, body: () => void): void {
    this.#wantsGap = true
    this.#line(`${head} {`)
    const start = this.#lines.length
    this.#indent += "  "
    if (options) this.#optionStatements(options)
    body()
    this.#indent = this.#indent.slice(2)
    this.#wantsGap = false
    if (this.#lines.length === start) this.#lines[start - 1] += "}"
    else this.#line("}")
    this.#wantsGap = true
  }

  #options(options: Options): Array<string> {
    let total = this.#characters
    return this.#printOptions(options, this.#normalize, (characters) => {
      total += characters
      this.#check(total)
    }).filter((text) => this.#hasExtensions || !isCustomOption(text))
  }

  #optionStatements(options: Options): void {
    for (const text of this.#options(options)) this.#line(`option ${text};`)
  }

  #brackets(options: Options, settings: ReadonlyArray<string> = []): string {
    const texts = [...settings, ...this.#options(options)]
    return texts.length === 0 ? "" : ` [${texts.join(", ")}]`
  }

  #members(container: Container, fields: ReadonlyArray<Field>): void {
    const { messages } = container
    const extensions = this.#hasExtensions ? container.extensions : []
    // A client that declares map entries also counts them, and so does a client that reads this text.
    const foldsMaps = this.#normalize || !countsMapEntries(container, this.#countedEntries)
    const groups = new Map([...fields, ...extensions].filter((one) => one.isGroup).map((one) => [messageOf(one), one]))
    const isImplied = (message?: Message): boolean => groups.has(message) || (foldsMaps && !!message?.mapEntry)
    // Sorting would move the messages of groups. Map entries only swap places, and no record refers to them.
    const order = (a: Field, b: Field): number =>
      groups.size > 0 ? 0 : compare(a.extendee ?? "", b.extendee ?? "") || a.number - b.number
    const ownQueue = statementsOf(this.#sorted(fields, order)).reverse()
    const extensionQueue = statementsOf(this.#sorted(extensions, order)).reverse()
    // The number of implied messages that have been printed before their turn.
    let ahead = 0
    const printNext = (queue: Array<Array<Field>>): void => {
      const statement = queue.pop()!
      ahead += statement.filter((field) => field.isGroup || (foldsMaps && isMap(field))).length
      this.#statement(statement, foldsMaps)
    }
    const impliedEnd = messages.findLastIndex(isImplied) + 1
    for (const message of messages.slice(0, impliedEnd)) {
      if (isImplied(message)) {
        const queue = groups.get(message)?.extendee === undefined ? ownQueue : extensionQueue
        while (ahead === 0 && queue.length > 0) printNext(queue)
        ahead--
      } else this.#message(headOf(message), message)
    }
    while (ownQueue.length > 0) printNext(ownQueue)
    // Messages precede enums, because @kafkajs/confluent-schema-registry uses the first definition of a file.
    for (const message of messages.slice(impliedEnd)) this.#message(headOf(message), message)
    for (const type of this.#sorted(container.enums, byName)) this.#enum(type)
    while (extensionQueue.length > 0) printNext(extensionQueue)
  }

  #statement(fields: ReadonlyArray<Field>, foldsMaps: boolean): void {
    const { oneof, extendee } = fields[0]!
    const body = (): void => {
      for (const field of fields) this.#field(field, foldsMaps)
    }
    if (oneof) this.#block(`oneof ${oneof.name}`, oneof.options, body)
    else if (extendee !== undefined) this.#block(`extend .${extendee}`, undefined, body)
    else body()
  }

  #field(field: Field, foldsMaps: boolean): void {
    const settings: Array<string> = []
    if (field.defaultValue !== undefined) settings.push(`default = ${defaultText(field)}`)
    if (field.jsonName !== camelCase(field.name)) settings.push(`json_name = ${stringLiteral(field.jsonName)}`)
    const end = `= ${field.number}${this.#brackets(field.options, settings)}`
    const label = field.label && `${field.label} `
    const type = messageOf(field)!
    if (field.isGroup) this.#message(`${label}group ${type.name} ${end}`, type)
    else if (foldsMaps && isMap(field)) {
      this.#line(`map<${type.fields.map(typeNameOf).join(", ")}> ${field.name} ${end};`)
    } else this.#line(`${label}${typeNameOf(field)} ${field.name} ${end};`)
  }

  #message(head: string, message: Message): void {
    this.#block(head, message.options, () => {
      if (message.mapEntry) this.#line("option map_entry = true;")
      this.#reserved(message, FIELD_NUMBER_MAX)
      for (const range of this.#sorted(
        this.#hasExtensions ? message.extensionRanges : [],
        (a, b) => a.first - b.first
      )) {
        this.#line(`extensions ${rangeText(range, FIELD_NUMBER_MAX)}${this.#brackets(range.options)};`)
      }
      this.#members(message, message.fields)
    })
  }

  #reserved({ reservedRanges, reservedNames }: Reserved, max: number): void {
    const ranges: Array<Range> = []
    for (const { first, last } of this.#sorted(reservedRanges, (a, b) => a.first - b.first)) {
      const continues = this.#normalize && ranges.at(-1)?.last === first - 1
      ranges.push({ first: continues ? ranges.pop()!.first : first, last })
    }
    if (ranges.length > 0) this.#line(`reserved ${ranges.map((range) => rangeText(range, max)).join(", ")};`)
    const names = this.#sorted(reservedNames, compare).map((name) =>
      isEdition(this.#file.syntax) ? name : `"${name}"`
    )
    if (names.length > 0) this.#line(`reserved ${names.join(", ")};`)
  }

  #enum(type: Enum): void {
    // The first value is the default, so it stays first.
    const values = [...type.values.slice(0, 1), ...this.#sorted(type.values.slice(1), (a, b) => a.number - b.number)]
    this.#block(headOf(type), type.options, () => {
      this.#reserved(type, ENUM_NUMBER_MAX)
      for (const { name, number, options } of values) this.#line(`${name} = ${number}${this.#brackets(options)};`)
    })
  }

  #service(service: Service): void {
    const argument = ({ type, isStream }: Method["input"]): string => `(${isStream ? "stream " : ""}.${type})`
    this.#block(`service ${service.name}`, service.options, () => {
      for (const { name, input, output, options } of this.#sorted(service.methods, byName)) {
        const head = `rpc ${name}${argument(input)} returns ${argument(output)}`
        if (this.#options(options).length === 0) this.#line(`${head};`)
        else this.#block(head, options, () => undefined)
      }
    })
  }
}
