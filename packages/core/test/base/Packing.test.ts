import { expect, it } from "vitest"
import { joining, packing, rowsOf } from "../../src/base/Packing.ts"
import { atOnce } from "../../src/base/Work.ts"
import { pack } from "../../src/metadata/Row.ts"

it.each([0, 15, 16, 32, 33, 48, 65_535, 65_536])(
  "packs nested lists of %i rows in steps, to the usual bytes",
  (length) => {
    const items = Array.from({ length }, (_, index) => index)
    const value = (list: typeof rowsOf) => ["first", list([items, [], items], (own) => [7, list(own, String)]), null]
    const parts: Array<Uint8Array> = []
    expect([...packing(value(rowsOf), pack, parts)].length).toBeGreaterThanOrEqual(Math.floor(length / 33))
    expect(Buffer.compare(atOnce(joining(parts)), pack(value((all, toRow) => all.map(toRow))))).toBe(0)
  }
)
