import { describe, expect, it } from "vitest"
import { ConsumerScenario } from "./ConsumerScenario.ts"

/** Runs commands that are separated by ", ", and returns the output of the last one. */
type Run = (commands: string) => string

const start = (commands: string): Run => {
  const scenario = new ConsumerScenario()
  const run: Run = (text) =>
    text
      .split(", ")
      .map((line) => scenario.run(line).join("\n"))
      .at(-1)!
  run(commands)
  return run
}

const [STAYS, REJOINS] = ["y classic-beat: NONE", "y classic-beat: REBALANCE_IN_PROGRESS"]

/** The members s and y have one partition of t each. They also subscribe to `later`, which does not exist. */
const CLASSIC =
  "topics t=2, classic-join s instance=i topics=later,t, classic-join y version=3 topics=later,t, " +
  "classic-join s topics=later,t, classic-sync s assign=s=>t:0;y=>t:1"
/** The member a has taken the place of s, with the consumer protocol. */
const MIXED = `${CLASSIC}, classic-sync y, join a instance=i topics=later,t`
const RESTART_S = "classic-join s member='' topics=later,t, classic-sync s"
const DOWNGRADE = `beat a epoch=-2, ${RESTART_S}`
const REBALANCE = "classic-join y topics=later,t, classic-join s topics=later,t"

describe.each([
  ["grows", "topics t=4"],
  ["is created", "topics later=1"],
  ["is deleted", "topics t=0"],
  ["is created again with more partitions", "topics t=0, topics t=3"],
  ["is created again with fewer partitions", "topics t=0, topics t=1"]
])("a downgraded group rebalances if a subscribed topic %s", (_, change) => {
  it.each([
    ["at once", ""],
    ["after a load", ", restart"],
    ["after two loads", ", restart, classic-beat y, restart"],
    ["after a static member's restart", `, ${RESTART_S}`],
    ["after a static member's restart and a load", `, ${RESTART_S}, restart`]
  ])("%s", (_, steps) => {
    const run = start(`${MIXED}, ${DOWNGRADE}${steps}`)
    expect(run("classic-beat y")).toBe(STAYS)
    expect(run("describe-classic")).toMatch(/^Stable consumer range/)
    expect(run(`${change}, classic-beat y`)).toBe(REJOINS)
  })

  it.each([
    ["just before the downgrade", `${change}, ${DOWNGRADE}`],
    ["just before the downgrade, unannounced", `${change.replaceAll("topics", "topics unannounced")}, ${DOWNGRADE}`],
    ["while the coordinator is down", `${DOWNGRADE}, ${change}, restart`],
    ["and the coordinator fails during that rebalance", `${DOWNGRADE}, ${change}, classic-beat y, restart`],
    ["while a static member restarts", `${DOWNGRADE}, ${change}, ${RESTART_S}`]
  ])("%s", (_, steps) => {
    expect(start(MIXED)(`${steps}, classic-beat y`)).toBe(REJOINS)
  })
})

describe.each([
  ["a downgraded group", `${MIXED}, ${DOWNGRADE}`],
  ["a downgraded group that was loaded", `${MIXED}, ${DOWNGRADE}, restart, classic-beat y`]
])("%s", (_, steps) => {
  it("rebalances if a topic is created again with the same partitions", () => {
    expect(start(steps)("topics t=0, topics t=2, classic-beat y")).toBe(REJOINS)
  })

  it("rebalances if a static member returns with another topic", () => {
    const run = start(`${steps}, topics other=1, classic-beat y`)
    expect(run("classic-join s member='' topics=other,t, classic-beat y")).toBe(REJOINS)
  })

  it("stays stable if another topic changes", () => {
    expect(start(steps)("topics other=1, classic-beat y")).toBe(STAYS)
  })

  it("looks at the topics again only after a change was announced", () => {
    expect(start(`${steps}, classic-beat y`)("topics unannounced t=4, classic-beat y")).toBe(STAYS)
  })

  it("does not prolong its rebalance if a topic changes again", () => {
    const waiting = "tick +9000, classic-beat y, classic-beat s"
    const run = start(`${steps}, topics t=3, classic-beat y, ${waiting}, topics t=4`)
    run(`classic-join y topics=later,t, ${"tick +9000, classic-beat s, ".repeat(5)}describe-classic`)
    expect(run("tick +6000")).toContain("y classic-join: generation=3")
  })

  it("leaves the topics to its leader after the first rebalance", () => {
    const run = start(`${steps}, topics t=3, classic-beat y`)
    expect(run(REBALANCE)).toContain("y classic-join: generation=3 member=y-2 leader=y-2")
    expect(run("classic-sync y assign=s=>t:0,2;y=>t:1, classic-sync s")).toContain('assignment="t:0,2"')
    expect(run("topics t=4, classic-beat y")).toBe(STAYS)
  })
})

describe.each([
  ["leaves", "leave a"],
  ["expires", `${"tick +9000, classic-beat y, ".repeat(4)}tick +9000`]
])("if the last member of the consumer protocol %s", (_, departure) => {
  it.each(["", ", restart"])("the others rebalance%s", (load) => {
    const run = start(`${MIXED}, ${departure}${load}`)
    expect(run("describe")).toContain("not a consumer group")
    expect(run("classic-beat y")).toBe(REJOINS)
  })

  it("without partitions, a coordinator that loads the group watches its topics", () => {
    const run = start(`topics t=1, classic-join y version=3, classic-sync y assign=y=>t:0, join a`)
    run(`classic-join y owned=told, classic-sync y, ${departure}, restart`)
    expect(run("describe-classic")).toBe("Stable consumer range [y-1:t:0]")
    expect(run("classic-beat y")).toBe(STAYS)
    expect(run("topics t=2, classic-beat y")).toBe(REJOINS)
  })
})

it.each(["topics t=4", "topics later=1", "topics t=0, topics t=2"])(
  'rebalances a loaded group after "%s" just before the downgrade',
  (change) => {
    expect(start(MIXED)(`${change}, ${DOWNGRADE}, restart, classic-beat y`)).toBe(REJOINS)
  }
)

it("rebalances a loaded group when a topic returns that was deleted just before the downgrade", () => {
  const run = start(`${MIXED}, topics t=0, ${DOWNGRADE}, restart`)
  expect(run("classic-beat y")).toBe(STAYS)
  expect(run("topics t=2, classic-beat y")).toBe(REJOINS)
})

it("rebalances a loaded group whose member still waited for a partition at the downgrade", () => {
  const run = start("topics t=2, join a instance=i, classic-join y version=3")
  expect(run("classic-sync y")).toContain('assignment="-"')
  expect(run("classic-join s instance=i, restart, classic-beat y")).toBe(REJOINS)
})

it("rebalances a loaded group whose member had dropped a topic at the downgrade", () => {
  const run = start(`${MIXED}, beat a epoch=-2, classic-join s member='' topics=later`)
  expect(run("restart, classic-beat y")).toBe(REJOINS)
})

describe("a group that has always been classic", () => {
  it("leaves the topics to its leader", () => {
    expect(start(CLASSIC)("topics t=4, classic-beat y")).toBe(STAYS)
  })

  it("stays stable after a load, also if two members share a partition", () => {
    expect(start(CLASSIC)("restart, classic-beat y")).toBe(STAYS)
    expect(start(`${CLASSIC},0`)("restart, classic-beat y")).toBe(STAYS)
  })

  it("leaves the topics to its leader after a load, if its assignor writes user data", () => {
    expect(start(`${CLASSIC} user-data=yes`)("topics t=4, restart, classic-beat y")).toBe(STAYS)
  })

  it.each([
    [
      "a member has no assignment",
      "classic-join s version=3, classic-join y version=3, classic-join s, classic-sync s assign=s=>t:0"
    ],
    ["it has another protocol type", "classic-join y version=3 type=connect, classic-sync y assign=y=>t:0"],
    ["a subscription is unreadable", "classic-join y version=3 garbage=yes, classic-sync y assign=y=>t:0"]
  ])("leaves the topics to its leader after a load, if %s", (_, steps) => {
    expect(start(`topics t=2, ${steps}`)("restart, classic-beat y")).toBe(STAYS)
  })

  it("rebalances after a load, if a negative partition takes the place of a real one", () => {
    expect(start(CLASSIC.replace("t:1", "t:-1"))("restart, classic-beat y")).toBe(REJOINS)
  })

  it("rebalances only once after a load, if its assignor leaves out a partition", () => {
    const run = start(`topics t=3, ${CLASSIC.replace("topics t=2, ", "")}`)
    expect(run("restart, classic-beat y")).toBe(REJOINS)
    expect(run(`${REBALANCE}, classic-sync s assign=s=>t:0;y=>t:1, topics other=1, classic-beat y`)).toBe(STAYS)
  })
})
