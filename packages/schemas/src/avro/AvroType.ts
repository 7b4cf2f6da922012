/**
 * A parsed Avro schema. Each named type is one object that all its uses share, so the types form a graph that can have
 * cycles and chains of any length. Code that follows it must bound its depth or use no recursion.
 */
import type { Json, JsonObject } from "./ExactJson.ts"

export const PRIMITIVES = ["null", "boolean", "int", "long", "float", "double", "bytes", "string"] as const
export type PrimitiveKind = (typeof PRIMITIVES)[number]

interface Annotated {
  /** The attributes that Avro does not reserve, such as `logicalType`, in their original order. */
  readonly properties: JsonObject
}

export interface Name {
  /** The name without its namespace. */
  readonly name: string
  /** Empty for the null namespace. */
  readonly namespace: string
  readonly fullName: string
}

export interface Named extends Name, Annotated {
  readonly doc: string | undefined
  readonly aliases: ReadonlyArray<Name>
}

export interface PrimitiveType extends Annotated {
  readonly kind: PrimitiveKind
}

export interface CollectionType extends Annotated {
  readonly kind: "array" | "map"
  element: AvroType
}

export interface UnionType {
  readonly kind: "union"
  readonly branches: Array<AvroType>
  /** The position of each branch, by `typeName`. */
  readonly positions: Map<string, number>
}

export interface Field extends Annotated {
  readonly name: string
  type: AvroType
  readonly doc: string | undefined
  /** The parser does not check the default against the type. */
  readonly default: Json | undefined
  readonly order: string
  readonly aliases: ReadonlyArray<string>
}

export interface RecordType extends Named {
  readonly kind: "record"
  readonly isError: boolean
  /** By name, in the order of the encoding. */
  readonly fields: ReadonlyMap<string, Field>
}

export interface EnumType extends Named {
  readonly kind: "enum"
  readonly symbols: ReadonlyArray<string>
  readonly positions: ReadonlyMap<string, number>
  readonly default: string | undefined
}

export interface FixedType extends Named {
  readonly kind: "fixed"
  readonly size: number
}

export type NamedType = RecordType | EnumType | FixedType
export type AvroType = PrimitiveType | CollectionType | UnionType | NamedType

export interface AvroSchema {
  readonly root: AvroType
  /** The named types that the schema's references define. */
  readonly referenced: ReadonlySet<NamedType>
  /** The length of the schema's text together with its references. */
  readonly characters: number
}

export const isPrimitiveKind = (name: string): name is PrimitiveKind => PRIMITIVES.includes(name as PrimitiveKind)

export const isNamed = (type: AvroType): type is NamedType =>
  type.kind === "record" || type.kind === "enum" || type.kind === "fixed"

/** Returns the name that identifies a type among the branches of a union. */
export const typeName = (type: AvroType): string => (isNamed(type) ? type.fullName : type.kind)
