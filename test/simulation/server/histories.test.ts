/** Tests what the client histories allow and what they must detect. */
import { describe, expect, it } from "vitest"
import { BankHistory } from "./BankHistory.ts"
import { OffsetHistory } from "./OffsetHistory.ts"
import { RecordHistory } from "./RecordHistory.ts"

describe("records", () => {
  const begun = () => {
    const history = new RecordHistory()
    history.send("t/0", ["a", "b"], "first")
    history.acknowledge("t/0", 0, ["a", "b"])
    history.send("t/0", ["c"], "b")
    return history
  }
  const read = (...ids: ReadonlyArray<string>) => ids.map((id, offset) => ({ id, offset }))

  it("may be read as acknowledged, and unacknowledged ones may be present", () => {
    const history = begun()
    history.read("t/0", 0, 3, read("a", "b", "c"))
    expect(() => history.ends("t/0", 0, 3)).not.toThrow()
  })

  it.each([
    ["lost", (history: RecordHistory) => history.read("t/0", 0, 2, read("a")), "without b"],
    ["lost at the end", (history: RecordHistory) => history.ends("t/0", 0, 1), "ends at 1"],
    ["deleted without a request", (history: RecordHistory) => history.begins("t/0", 1), "starts at 1"],
    ["doubled", (history: RecordHistory) => history.read("t/0", 2, 3, [{ id: "a", offset: 2 }]), "and at 0 before"],
    ["moved", (history: RecordHistory) => history.read("t/1", 0, 1, read("a")), "never sent there"],
    ["reordered", (history: RecordHistory) => history.read("t/0", 0, 1, read("c")), "where a was before"]
  ])("must not be %s", (_, happens, reason) => expect(() => happens(begun())).toThrow(reason))

  it("of an idempotent producer have no gap", () => {
    const history = begun()
    history.send("t/0", ["d"], "c")
    history.read("t/0", 2, 3, [{ id: "d", offset: 2 }])
    expect(() => history.ends("t/0", 0, 3)).toThrow("c before it is not there")
  })
})

describe("committed offsets", () => {
  it("never move backward, except through an unacknowledged attempt", () => {
    const history = new OffsetHistory()
    for (const offset of [5, 5, 9]) history.committing("g", offset)
    history.committed("g", 9)
    expect(() => history.found("g", 5, history.floor("g"))).not.toThrow()
    history.committed("g", 5)
    history.committing("g", 12)
    history.committed("g", 12)
    expect(() => history.found("g", 5, history.floor("g"))).not.toThrow()
    expect(() => history.found("g", 9, history.floor("g"))).toThrow("12 was acknowledged")
    expect(() => history.found("g", 13, history.floor("g"))).toThrow("no member committed more")
  })

  it("belong to one member until it releases the partition or its session expires", () => {
    const history = new OffsetHistory()
    history.owns("g", "one", 0, 100)
    expect(() => history.owns("g", "two", 99, 200)).toThrow("has not released it")
    history.owns("g", "two", 100, 200)
    history.givesUp("g", "two")
    history.owns("g", "three", 101, 300)
  })
})

describe("transfers", () => {
  const bank = () => {
    const history = new BankHistory()
    history.begins("t", [0, 1])
    return history
  }
  const check = (fate: "committed" | "aborted" | undefined, found: ReadonlyArray<ReadonlyArray<string>>) => () => {
    const history = bank()
    if (fate !== undefined) history.ends("t", fate)
    history.check(found)
  }

  it("are in both partitions or in none", () => {
    expect(check("committed", [["t"], ["t"]])).not.toThrow()
    expect(check("aborted", [[], []])).not.toThrow()
    expect(check(undefined, [[], []])).not.toThrow()
    expect(check(undefined, [["t"], []])).toThrow("only")
    expect(check(undefined, [["t", "t"], ["t"]])).toThrow("twice")
    expect(check("committed", [[], []])).toThrow("is not there")
    expect(check("aborted", [["t"], ["t"]])).toThrow("was aborted")
  })
})
