import { expect, it } from "vitest"
import { clusterWarnings } from "../../src/health/ClusterWarnings.ts"

/** Takes each node's timeout and extension. The nodes are numbered from 1. */
const warningsOf = (controller: number, ...nodes: ReadonlyArray<readonly [number, number]>): ReadonlyArray<string> =>
  clusterWarnings(
    new Map(nodes.map(([timeoutMs, extensionMs], i) => [i + 1, [{ item: "session", timeoutMs, extensionMs }]])),
    controller
  )

it("has no warning for nodes that agree, or that do not report their session", () => {
  expect(warningsOf(1, [2_000, 0], [2_000, 0])).toEqual([])
  expect(clusterWarnings(new Map([[1, []]]), 1)).toEqual([])
})

it("names the nodes whose session timeouts differ", () => {
  expect(warningsOf(1, [2_000, 0], [30_000, 0], [2_000, 0])).toEqual([
    expect.stringContaining("is 2000 on nodes 1, 3 and 30000 on node 2.")
  ])
})

it("shows the controller's extension, or another node's if the controller does not respond", () => {
  expect(warningsOf(2, [2_000, 0], [2_000, 4_500])).toEqual([expect.stringContaining("6500 ms instead of 2000 ms")])
  expect(warningsOf(3, [2_000, 8_000])).toEqual([expect.stringContaining("10000 ms instead of 2000 ms")])
})
