import { HEADER_BYTES } from "@chronik-effect/core/record/RecordBatch.ts"
import { ReplayedHeaders } from "@chronik-effect/server/storage/manifest/ReplayedHeaders.ts"
import { expect, it } from "vitest"

it("returns exactly the headers that were added, until it is cleared", () => {
  const headers = new ReplayedHeaders()
  const wal = Uint8Array.from({ length: 100 }, (_, i) => i + 1)
  const find = (address: number) => {
    const into = new Uint8Array(HEADER_BYTES + 1)
    return headers.copyTo(address, into) ? [...into] : undefined
  }
  for (let address = 1; address < 20; address += 2) headers.add(address, wal, address)
  for (let address = 0; address <= 20; address++)
    expect(find(address)).toEqual(address % 2 === 1 ? [...wal.subarray(address, address + HEADER_BYTES), 0] : undefined)
  headers.clear()
  expect(find(1)).toBeUndefined()
})
