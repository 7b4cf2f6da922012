import type { NodeRelease, UpgradeStatus } from "@chronik-effect/core/metadata/Upgrade.ts"
import { expect, it } from "vitest"
import { releaseText, renderUpgrade } from "../../src/render/upgrade.ts"

const RELEASE: NodeRelease = { version: "1.2.3", format: 15, directoryFormat: 14, holdsUpgrade: false }
const NODE = { node: 1, host: "a", port: 1, rack: null, alive: true, leads: 0, replicas: 0 }

const linesOf = (status: Partial<UpgradeStatus>, release = RELEASE): ReadonlyArray<string> =>
  renderUpgrade({
    nodes: [{ ...NODE, release }],
    upgrade: { state: "in-progress", format: 14, targetFormat: 15, older: [], unknown: [], heldBy: [], ...status }
  })

it("does not guess the version of a silent node", () => {
  expect([RELEASE, undefined].map(releaseText)).toEqual(["1.2.3 (format 15)", "unknown"])
})

it("lists the remaining steps of an upgrade in order", () => {
  expect(linesOf({ state: "none" })).toEqual([])
  expect(linesOf({ state: "held", heldBy: [1], older: [2] })).toEqual([
    "The upgrade from data format 14 to 15 is held by node 1. Nodes can return to a release of format 14.",
    "  Node 2 runs an older release. Upgrade it.",
    '  Then run "chronik-effect cluster finish-upgrade" to end the upgrade.',
    "  To abandon the upgrade instead, restart one node at a time with the previous release, without --hold-upgrade."
  ])
})

it("promises no way back for a node that has marked its directory", () => {
  expect(linesOf({ state: "held", heldBy: [1] }, { ...RELEASE, directoryFormat: 15 }).join()).not.toContain("abandon")
  expect(linesOf({}, { ...RELEASE, directoryFormat: 15 })[0]).toBe(
    "The upgrade from data format 14 to 15 is in progress. The previous release can no longer open the data of node 1."
  )
})
