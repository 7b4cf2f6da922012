/** The tree of all names in a schema and its imports, and Protobuf's rules for looking a name up. */
import {
  type Enum,
  type Field,
  invalid,
  type Message,
  NAME_CHARACTERS_MAX,
  type ProtoFile,
  quote
} from "./ProtoFile.ts"

/** protoc has the same limit. A lookup visits every enclosing package. */
const PACKAGE_PARTS_MAX = 101

export type Definition = Message | Enum | Field | { readonly kind: "package" | "service" | "member" | "value" }

/** Each file has one bit, so that a set of files is a mask. */
export const ALL_FILES = -1n

export class Scope {
  readonly fullName: string
  readonly definition: Definition
  readonly #parent: Scope | undefined
  #children: Map<string, Scope> | undefined
  /** The file that defines the name. Only a package can have several. */
  files: bigint

  constructor(parent?: Scope, fullName = "", definition: Definition = { kind: "package" }, files = ALL_FILES) {
    this.#parent = parent
    this.fullName = fullName
    this.definition = definition
    this.files = files
  }

  child(name: string): Scope | undefined {
    return this.#children?.get(name)
  }

  /** If the name is taken, `onConflict` gets the reason. If that returns, a type replaces the earlier definition. */
  declare(name: string, definition: Definition, file: bigint, onConflict: (reason: string) => void = invalid): Scope {
    const fullName = this.fullName === "" ? name : `${this.fullName}.${name}`
    if (!/^[A-Za-z_]\w*$/.test(name)) {
      invalid(`The name ${quote(fullName)} is not valid. Use letters, digits and underscores, and no leading digit.`)
    }
    if (fullName.length > NAME_CHARACTERS_MAX) {
      invalid(`The full name ${quote(fullName)} is longer than ${NAME_CHARACTERS_MAX} characters.`)
    }
    const known = this.child(name)
    if (known?.definition.kind === "package" && definition.kind === "package") {
      known.files |= file
      return known
    }
    // Java scopes a value to its enum, and Kafka Connect generates enums that share the names of values.
    if (known && !(known.definition.kind === "value" && definition.kind === "value")) {
      const where = known.files === file ? "twice" : "in two files"
      onConflict(`${fullName} is defined ${where}. Fields, types and enum values in one scope need different names.`)
    }
    if ("fullName" in definition) definition.fullName = fullName
    const scope = new Scope(this, fullName, definition, file)
    this.#children ??= new Map()
    if (!known || definition.kind === "message" || definition.kind === "enum") this.#children.set(name, scope)
    return scope
  }

  declarePackage(file: ProtoFile, bit: bigint): Scope {
    const parts = file.package === "" ? [] : file.package.split(".")
    if (parts.length > PACKAGE_PARTS_MAX) invalid(`The package name has more than ${PACKAGE_PARTS_MAX} parts.`)
    return parts.reduce<Scope>((scope, part) => scope.declare(part, { kind: "package" }, bit), this)
  }

  /** Finds a name below this scope. */
  descend(name: string): Scope | undefined {
    return name.split(".").reduce<Scope | undefined>((scope, part) => scope?.child(part), this)
  }

  /**
   * Finds a name that is used in this scope. The innermost scope that has the name's first part decides, but a field
   * does not hide a type.
   */
  resolve(name: string, visible: bigint, wanted: "type" | "any"): Scope | undefined {
    const isAbsolute = name.startsWith(".")
    const first = name.split(".", 1)[0]!
    for (let scope: Scope | undefined = this; scope !== undefined; scope = scope.#parent) {
      if (isAbsolute ? scope.#parent !== undefined : !scope.#offers(first, visible, first !== name, wanted)) continue
      const found = scope.descend(isAbsolute ? name.slice(1) : name)
      return found && (found.files & visible) !== 0n ? found : undefined
    }
    return undefined
  }

  #offers(name: string, visible: bigint, hasMoreParts: boolean, wanted: "type" | "any"): boolean {
    const child = this.child(name)
    if (child === undefined) return false
    const { kind } = child.definition
    const fits = hasMoreParts ? kind === "package" || kind === "service" : wanted === "any"
    return (fits || kind === "message" || kind === "enum") && (child.files & visible) !== 0n
  }
}
