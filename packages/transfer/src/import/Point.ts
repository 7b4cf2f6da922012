/** The restore point from which records are read. */
import type { Catalog } from "@chronik-effect/core/archive/Catalog.ts"
import type { EntryName } from "@chronik-effect/core/archive/Names.ts"

export interface Point {
  readonly timeline: string
  readonly name: EntryName
  readonly catalog: Catalog
}
