/** Gives a type to a replicated variable, which the metadata stores as text. `Variables.ts` lists them all. */
import { assert } from "../base/Assert.ts"
import type { Shape } from "../base/Shape.ts"
import type { CompareAndSet } from "./Command.ts"
import type { MetadataImage } from "./MetadataImage.ts"

export type HasVariables = Pick<MetadataImage, "variables">

export interface Codec<A> {
  /** Returns undefined if the text is unreadable. */
  readonly decode: (text: string) => A | undefined
  readonly encode: (value: A) => string
}

const parse = (text: string): unknown => {
  try {
    return JSON.parse(text)
  } catch {
    return undefined
  }
}

/** A decoded value keeps unknown fields and the order of all fields, because `CompareAndSet` compares texts. */
export const jsonOf = <A>(hasShape: Shape<A>): Codec<A> => ({
  decode: (text) => {
    const value = parse(text)
    return hasShape(value) ? value : undefined
  },
  encode: (value) => JSON.stringify(value)
})

export interface VariableDefinition<A> {
  /** A name that ends in a slash stands for many variables, each with its key after the slash. */
  readonly name: string
  /** The first data format in which a node may write the variable. */
  readonly firstFormat: number
  readonly codec: Codec<A>
  /**
   * - `fail`: the reader fails an assertion. Use this if a missing value could let data be deleted.
   * - `ignore`: the variable counts as not set. Use this if it only saves work.
   */
  readonly ifUnreadable: "fail" | "ignore"
}

export class Variable<A> {
  readonly firstFormat: number
  readonly #definition: VariableDefinition<A>

  constructor(definition: VariableDefinition<A>) {
    this.firstFormat = definition.firstFormat
    this.#definition = definition
  }

  /** Returns the same variable for a higher layer, which knows more about its fields. */
  narrow<B extends A>(hasShape: (value: A) => value is B): Variable<B> {
    const { encode, decode } = this.#definition.codec
    const decodeNarrowed = (text: string): B | undefined => {
      const value = decode(text)
      return value !== undefined && hasShape(value) ? value : undefined
    }
    return new Variable<B>({ ...this.#definition, codec: { encode, decode: decodeNarrowed } })
  }

  hasName(name: string): boolean {
    const own = this.#definition.name
    return own.endsWith("/") ? name.startsWith(own) : name === own
  }

  nameOf(key = ""): string {
    return this.#definition.name + key
  }

  /** Returns the keys that have a value. */
  keys({ variables }: HasVariables): ReadonlyArray<string> {
    return [...variables.keys()].filter((name) => this.hasName(name)).map((name) => name.slice(this.nameOf().length))
  }

  isSet({ variables }: HasVariables, key = ""): boolean {
    return variables.has(this.nameOf(key))
  }

  read({ variables }: HasVariables, key = ""): A | undefined {
    const { codec, ifUnreadable } = this.#definition
    const text = variables.get(this.nameOf(key))
    if (text === undefined) return undefined
    const value = codec.decode(text)
    if (value === undefined)
      assert(ifUnreadable === "ignore", `the metadata variable ${this.nameOf(key)} must be readable, but is ${text}`)
    return value
  }

  encode(value: A): string {
    const { codec } = this.#definition
    const text = codec.encode(value)
    assert(codec.decode(text) !== undefined, "a variable must not get a value that it cannot read back")
    return text
  }

  /** Returns the command that replaces the value in `image`. Undefined removes the variable. */
  change({ variables }: HasVariables, value: A | undefined, key = ""): CompareAndSet {
    const name = this.nameOf(key)
    const expected = variables.get(name) ?? null
    return { _tag: "CompareAndSet", name, expected, value: value === undefined ? null : this.encode(value) }
  }
}
