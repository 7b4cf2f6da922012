import { expect, test } from "vitest"
import { NO_ROW, ProducerTable, sequenceAfter } from "../../src/log/ProducerTable.ts"

const add = (table: ProducerTable, producerId: number): void => {
  const row = table.add(producerId, 0, 0)
  for (const sequence of [0, 1]) table.addBatch(row, 0, sequence, 0, 10 * producerId + sequence)
}

const tableOf = (producers: number): ProducerTable => {
  const table = new ProducerTable()
  for (let id = 0; id < producers; id++) add(table, id)
  return table
}

test("new producers reuse the memory of removed ones, and inherit nothing from them", () => {
  const table = tableOf(32)
  const { memoryBytes } = table
  expect(memoryBytes / 32).toBeLessThan(120)
  for (let id = 0; id < 128; id += 4) {
    for (let i = id; i < id + 4; i++) {
      table.setEvicted(table.find(i))
      table.remove(table.find(i))
    }
    for (let i = id; i < id + 4; i++) add(table, i + 32)
  }
  expect([table.size, table.memoryBytes, table.find(127)]).toEqual([32, memoryBytes, NO_ROW])
  for (const one of [table, table.compacted()]) {
    const rows = Array.from({ length: 32 }, (_, i) => one.find(128 + i))
    expect(rows.map((row) => [one.baseOffset(one.newest(row)), one.batches(row), one.hasEvicted(row)])).toEqual(
      rows.map((_, i) => [1_281 + 10 * i, 2, false])
    )
  }
})

test("a table is wasteful only if it has grown and is mostly free", () => {
  const table = tableOf(32)
  expect([tableOf(0).isWasteful, table.isWasteful]).toEqual([false, false])
  for (let id = 0; id < 30; id++) table.remove(table.find(id))
  expect(table.isWasteful).toBe(true)
})

test("a sequence wraps within a batch", () => expect(sequenceAfter(2 ** 31 - 3, 5)).toBe(2))
