import { describe, expect, test } from "vitest"
import {
  type BootstrapResponse,
  type BootstrapState,
  campaignsFirst,
  decideBootstrap
} from "../../src/raft/Bootstrap.ts"

const empty = (directoryId: string): BootstrapResponse => ({ _tag: "Empty", directoryId })
const holds = (directoryId: string): BootstrapResponse => ({ _tag: "Holds", directoryId })

const state = (over: Partial<BootstrapState>): BootstrapState => ({
  self: { node: 1, directoryId: "a" },
  empty: true,
  configuredVoters: [3, 1, 2],
  answers: new Map(),
  explicit: false,
  ...over
})

describe("automatic bootstrap", () => {
  test("begins when all configured voters said that they are empty, with the same voters in the same order everywhere", () => {
    const responses = new Map([
      [3, empty("c")],
      [2, empty("b")]
    ])
    const first = decideBootstrap(state({ answers: responses }))
    const second = decideBootstrap(
      state({
        self: { node: 2, directoryId: "b" },
        configuredVoters: [2, 3, 1],
        answers: new Map([
          [1, empty("a")],
          [3, empty("c")]
        ])
      })
    )
    expect(first).toEqual(second)
    expect(first).toEqual({
      _tag: "Bootstrap",
      configuration: {
        voters: [
          { node: 1, directoryId: "a" },
          { node: 2, directoryId: "b" },
          { node: 3, directoryId: "c" }
        ],
        learners: []
      }
    })
  })

  test("a majority of empty voters is not enough", () => {
    expect(decideBootstrap(state({ answers: new Map([[2, empty("b")]]) }))).toEqual({ _tag: "Wait", missing: [3] })
  })

  test("joins the cluster of any voter that has one, even against an explicit request", () => {
    const responses = new Map([
      [2, empty("b")],
      [3, holds("c")]
    ])
    expect(decideBootstrap(state({ answers: responses }))).toEqual({ _tag: "Join", node: 3 })
    expect(decideBootstrap(state({ answers: responses, explicit: true }))).toEqual({ _tag: "Join", node: 3 })
  })

  test("ignores reports from a node that is not a configured voter", () => {
    const responses = new Map([
      [2, empty("b")],
      [3, empty("c")],
      [9, holds("x")]
    ])
    expect(decideBootstrap(state({ answers: responses }))._tag).toBe("Bootstrap")
  })

  test("a node that is not a configured voter never bootstraps a cluster", () => {
    const self = { node: 9, directoryId: "x" }
    const responses = new Map([1, 2, 3].map((node) => [node, empty("e")] as const))
    expect(decideBootstrap(state({ self, answers: responses }))).toEqual({ _tag: "Wait", missing: [] })
    expect(decideBootstrap(state({ self, answers: responses, explicit: true }))).toEqual({ _tag: "Wait", missing: [] })
  })

  test("a node with data continues with it, whatever the others report", () => {
    const responses = new Map([
      [2, empty("b")],
      [3, holds("c")]
    ])
    expect(decideBootstrap(state({ empty: false, answers: responses, explicit: true }))).toEqual({ _tag: "Resume" })
  })

  test("a sole voter bootstraps immediately, and an explicit request bootstraps with this node alone", () => {
    const configuration = { voters: [{ node: 1, directoryId: "a" }], learners: [] }
    expect(decideBootstrap(state({ configuredVoters: [1] }))).toEqual({ _tag: "Bootstrap", configuration })
    expect(decideBootstrap(state({ explicit: true }))).toEqual({ _tag: "Bootstrap", configuration })
  })
})

describe("the first election of a start", () => {
  const voters = [3, 1, 2].map((node) => ({ node, directoryId: "d" }))
  const asking = (...here: ReadonlyArray<number>) =>
    here.filter((self) => campaignsFirst({ voters, learners: [] }, self, (node) => here.includes(node)))

  test("is started by the first present voter, once a majority is present", () => {
    expect(asking(1)).toEqual([])
    expect(asking(2, 3)).toEqual([2])
    expect(asking(1, 2, 3)).toEqual([1])
    // A learner, or a node that has not been added yet, is never a voter, whichever peers are present.
    expect(asking(9, 1)).toEqual([])
  })
})
