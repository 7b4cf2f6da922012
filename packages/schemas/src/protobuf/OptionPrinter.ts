/** Prints options in a form that protoc, Wire and protobufjs all read. */
import { type Assignment, type Field, type Literal, messageOf, type Options, type Value } from "./ProtoFile.ts"
import { decodeUtf8, escapeBytes, scalarText, stringLiteral } from "./Scalars.ts"
import { optionEntries } from "./Values.ts"

/** Counts characters against the limit on the printed text. A packed option repeats its name for every byte. */
export type Spend = (characters: number) => void

/** Returns one `name = value` for each option. Those with a definition come first, ordered by their numbers. */
export function optionTexts({ written, linked }: Options, normalize: boolean, spend: Spend): Array<string> {
  if (linked === undefined) return []
  const texts: Array<string> = []
  const add = (prefix: string, field: Field, value: Value): void => {
    const name = prefix + (field.extendee === undefined ? field.name : `(${linked.nameOf(field)})`)
    // protobufjs obeys features only if each has its own statement.
    const parts = name === "features" && value instanceof Map ? optionEntries(value) : undefined
    if (parts === undefined) {
      spend(name.length)
      texts.push(`${name} = ${valueText(field, value, spend)}`)
    } else for (const [inner, list] of parts) for (const item of list) add("features.", inner, item)
  }
  for (const [field, list] of optionEntries(linked.values)) for (const value of list) add("", field, value)
  const others = written.map(({ path, value }) => ({ name: pathText(path, "(", ")"), value }))
  if (normalize) others.sort((a, b) => Number(a.name > b.name) - Number(a.name < b.name))
  return [...texts, ...others.map(({ name, value }) => `${name} = ${literalText(value)}`)]
}

/** Tells whether a printed option is an extension. Confluent's own options count as standard ones. */
export const isCustomOption = (text: string): boolean => /^\((?!\.?confluent\.)/.test(text)

const braces = (parts: ReadonlyArray<string>): string => (parts.length === 0 ? "{}" : `{ ${parts.join(", ")} }`)

function valueText(field: Field, value: Value, spend: Spend): string {
  if (!(value instanceof Map)) {
    const text = scalarText(field, value)
    spend(text.length)
    return text
  }
  return braces(
    optionEntries(value).flatMap(([inner, list]) => {
      const plain = inner.isGroup ? messageOf(inner)!.name : inner.name
      const name = inner.extendee === undefined ? plain : `[${inner.fullName}]`
      // protobufjs cannot read a list of messages, so each message repeats the name.
      const isList = inner.label === "repeated" && messageOf(inner) === undefined
      spend(name.length * (isList ? 1 : list.length))
      const items = list.map((item) => valueText(inner, item, spend))
      return (isList ? [`[${items.join(", ")}]`] : items).map((item) => `${name}: ${item}`)
    })
  )
}

export const pathText = (path: Assignment["path"], open: string, close: string): string =>
  path.map(({ name, isExtension }) => (isExtension ? open + name + close : name)).join(".")

function literalText(literal: Literal): string {
  switch (literal.kind) {
    case "word":
      return literal.text
    case "string": {
      const text = decodeUtf8(literal.bytes)
      return text.includes("\ufffd") ? `"${escapeBytes(literal.bytes)}"` : stringLiteral(text)
    }
    case "list":
      return `[${literal.items.map(literalText).join(", ")}]`
    case "message":
      return braces(literal.entries.map(({ path, value }) => `${pathText(path, "[", "]")}: ${literalText(value)}`))
  }
}
