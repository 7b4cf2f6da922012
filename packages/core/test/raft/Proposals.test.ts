import { expect, test } from "vitest"
import { Proposals } from "../../src/raft/Proposals.ts"
import type { ProposalOutcome } from "../../src/raft/Ready.ts"

const fates = (): Array<ProposalOutcome> => []

test("an entry gives its ticket back once, in order; entries of others give none", () => {
  const proposals = new Proposals()
  proposals.add(2, 1, 20)
  proposals.add(4, 1, 40)
  const ended = fates()
  expect([1, 2, 3, 4].map((index) => proposals.committed(index, 1, ended))).toEqual([undefined, 20, undefined, 40])
  expect([proposals.count, ended]).toEqual([0, []])
})

test("another term's entry at the same index resolves nothing if it is older, and a later term resolves all", () => {
  const proposals = new Proposals()
  proposals.add(5, 3, 1)
  proposals.add(6, 3, 2)
  const ended = fates()
  expect(proposals.committed(5, 2, ended)).toBeUndefined()
  expect(ended).toEqual([])
  expect(proposals.committed(6, 4, ended)).toBeUndefined()
  expect(ended).toEqual([
    { ticket: 1, fate: "Lost" },
    { ticket: 2, fate: "Lost" }
  ])
})

test("two leaderships, the second at lower indexes", () => {
  const proposals = new Proposals()
  proposals.add(8, 1, 1)
  proposals.add(3, 4, 2)
  const ended = fates()
  expect(proposals.committed(2, 4, ended)).toBeUndefined()
  expect(ended).toEqual([{ ticket: 1, fate: "Lost" }])
  expect(proposals.committed(3, 4, ended)).toBe(2)
})

test("a snapshot leaves pending only the proposals after it, in its term or a later one", () => {
  const proposals = new Proposals()
  proposals.add(4, 2, 1)
  proposals.add(9, 2, 2)
  proposals.add(5, 6, 3)
  proposals.add(7, 6, 4)
  const ended = fates()
  proposals.superseded(5, 4, ended)
  expect(ended).toEqual([
    { ticket: 1, fate: "Superseded" },
    { ticket: 2, fate: "Lost" },
    { ticket: 3, fate: "Lost" }
  ])
  expect(proposals.count).toBe(1)
})

test("the order of (term, index) is asserted", () => {
  const proposals = new Proposals()
  proposals.add(4, 2, 1)
  expect(() => proposals.add(4, 2, 2)).toThrow("order")
  expect(() => proposals.add(9, 1, 2)).toThrow("order")
})
