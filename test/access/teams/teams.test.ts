/** Two teams share three nodes, with exactly the permissions of docs/teams.md. The tests run in order, and build on each other. */
import { RejectJob } from "@chronik-effect/queue/index.ts"
import { afterAll, beforeAll, describe, expect, it } from "vitest"
import { PATIENCE_MS } from "../../support/cluster/DevCluster.ts"
import { untilSuccess } from "../../support/Until.ts"
import { closeBrowser, tour } from "./ConsoleTour.ts"
import { RECIPES, schemaOf } from "./Recipes.ts"
import { SharedCluster } from "./SharedCluster.ts"
import { changeEverything, readEverything, samplesOf } from "./Sweep.ts"
import { NO_REGISTRY_URL, type User } from "./User.ts"

const cluster = new SharedCluster()
const { admin } = cluster
const hr = cluster.user("hr")
const web = cluster.user("web")
const warnings: Array<string> = []

/** Waits for both teams even if one fails, so that no work runs on into the next test. */
async function asEachTeam(run: (team: User, other: User) => Promise<void>): Promise<void> {
  const runs = [run(hr, web), run(web, hr)]
  await Promise.allSettled(runs)
  await Promise.all(runs)
}

function onWarning({ code, message }: NodeJS.ErrnoException): void {
  if (code?.startsWith("CHRONIK")) warnings.push(message)
}

beforeAll(() => {
  process.on("warning", onWarning)
  return cluster.start()
}, PATIENCE_MS)
afterAll(async () => {
  process.off("warning", onWarning)
  await closeBrowser()
  await cluster.dispose()
})

describe("within its prefix, each team", () => {
  for (const [title, recipe] of Object.entries(RECIPES)) it(title, () => asEachTeam(recipe))

  it("finds its data in the console", { tags: ["chromium"] }, () => asEachTeam((team) => tour(team, team)))

  it("has caused no warning of the queue, and no denial in the audit log", async () => {
    expect([...warnings, ...(await cluster.denials(hr))]).toEqual([])
  })
})

describe("outside its prefix, each team", () => {
  it("is denied the console's pages", { tags: ["chromium"] }, () => asEachTeam(tour))

  it("is told to name the registry, and not to ask for a permission on the cluster", async () => {
    const { status, text } = await hr.attempt("schema list", { env: NO_REGISTRY_URL })
    expect([status, text]).toEqual([1, expect.stringMatching(/--schema-registry-url.*--schema-registry-user/)])
    expect(text).not.toContain("acl add")
  })

  it("cannot reach a schema through a reference, an alias or a record", () =>
    asEachTeam(async (team, other) => {
      const subject = `${other.name}.people-value`
      const own = `${team.name}.people-value`
      const schema = JSON.stringify(schemaOf("Team", "lead", "Person"))
      const body = { schema, references: [{ name: "Person", subject, version: 1 }] }
      const denied = { status: 403, text: expect.stringContaining(subject) }
      for (const path of [`subjects/${own}`, `subjects/${own}/versions`, `compatibility/subjects/${own}/versions`])
        expect.soft(await team.registry(`POST /${path}?verbose=true`, body), path).toEqual(denied)
      expect(await team.registry(`PUT /config/${team.name}.alias`, { alias: subject })).toEqual(denied)

      // The owner's read comes first, in case the node caches the schema.
      expect((await other.call("Records", { topic: `${other.name}.people` })).text).toContain(other.marker)
      const { id } = await other.result<{ id: number }>("SchemaVersion", { subject })
      const topic = `${team.name}.orders`
      await team.result("Produce", { topic, records: [{ value: `${String.fromCharCode(0, 0, 0, 0, id, 6)}Bob` }] })
      expect((await team.call("Records", { topic })).text).not.toContain(other.marker)
      expect(await team.run(`consume ${topic}`)).not.toContain(other.marker)
    }))

  it("is denied commands that mix its names with the other team's", () =>
    asEachTeam(async (team, { name: other }) => {
      const { name } = team
      for (const command of [
        `consume ${other}.jobs --share --group ${name}.sharers --count 1`,
        `consume ${name}.orders --group ${other}.billing`,
        `group reset ${name}.billing --topic ${other}.orders --to-earliest --execute`,
        `group reset ${name}.copy --copy-from ${other}.billing --execute`,
        `group jobs ${name}.workers --dead-letter dlq.${other}.workers`,
        `group redrive ${name}.workers --dead-letter dlq.${other}.workers`,
        `group discard ${name}.workers --all --dead-letter dlq.${other}.workers`,
        `restore @${name}-backup --topic ${name}.orders=${other}.copy`
      ])
        expect
          .soft(await team.attempt(command), command)
          .toEqual({ status: 1, text: expect.stringMatching(/AUTHORIZATION_FAILED|permission/) })
    }))

  it("finds neither the other team's data nor its names in anything that it can read", () =>
    asEachTeam(async (team, other) => {
      await readEverything(team, await samplesOf(other, admin))
      expect.soft(team.sourcesOf(other.marker)).toEqual([])
      expect.soft(team.sourcesOf(other.privateName)).toEqual([])
    }))

  it("is denied every change, and learns nothing from the errors and plans", () =>
    asEachTeam(async ({ name }, other) => {
      const team = cluster.user(name)
      expect.soft(await changeEverything(team, await samplesOf(other, admin))).toEqual([])
      expect([...team.sourcesOf(other.marker), ...team.sourcesOf(other.privateName)]).toEqual([])
    }))
})

describe("by design", () => {
  it("the same search shows a super user every copy of the data", async () => {
    await readEverything(admin, await samplesOf(hr, admin))
    const topics = [
      "hr.orders",
      "queue.wait.hr.",
      "queue.retry.hr.",
      "queue.wait.queue.retry.hr.",
      "dlq.hr.",
      "_schemas"
    ]
    const calls = ["ScanRecords", "Jobs", "SchemaById", "SchemaVersion", "/schemas/ids/", "/schemas/guids/"]
    for (const source of [...calls, ...topics.map((topic) => `/Records {"topic":"${topic}`)])
      expect.soft(admin.sourcesOf(hr.marker)).toContainEqual(expect.stringContaining(source))
    for (const call of ["Topics", "Groups", "Transactions", "Subjects"])
      expect.soft(admin.sourcesOf(hr.privateName)).toContainEqual(expect.stringContaining(call))
  })

  it("a plan does not name the other team's readers, but says that it may have missed some", async () => {
    const topic = "hr.orders"
    await admin.run(`acl add web read --topic ${topic}`)
    await web.result("ResetGroup", { group: web.privateName, to: "earliest", topics: [{ topic }] })
    await admin.run(`acl remove web read --topic ${topic}`)
    expect(await admin.run(`topic delete ${topic} --dry-run`)).toContain(web.privateName)
    const plan = await hr.result<{ unknowns: Array<string> }>("Plan", { call: "deleteTopic", topic })
    expect(plan.unknowns).toContainEqual(expect.stringContaining("group"))
    expect(JSON.stringify(plan)).not.toContain(web.privateName)
  })

  it("traces, metrics and logs have the names of all teams, but not their data", async () => {
    await admin.run("acl add web describe,describe-configs --cluster")
    const watcher = cluster.user("web")
    await readEverything(watcher, await samplesOf(hr, admin))
    for (const tag of ["ClusterTraces", "InFlight", "Fibers", "Metrics"]) await watcher.result(tag)
    watcher.see("logs", cluster.log)
    expect(watcher.sourcesOf(hr.privateName)).toEqual(expect.arrayContaining(["GET /metrics", "logs"]))
    expect(watcher.sourcesOf(hr.marker)).toEqual([])
  })

  it("a group can name the other team's dead-letter topic, but its letters never become jobs there", async () => {
    const topic = "dlq.hr.workers"
    const set = {
      "share.auto.offset.reset": "earliest",
      "errors.deadletterqueue.topic.name": topic,
      "errors.deadletterqueue.copy.record.enable": "true"
    }
    await web.result("AlterConfigs", { kind: "group", name: "web.stray", set })
    await using jobs = await web.queue()
    await jobs.send("web.stray", "misdirected", { headers: { "__dlq.errors.group": "hr.workers" } })
    await jobs.work("web.stray", () => Promise.reject(new RejectJob("Unwanted")), {
      configureGroup: false,
      deadLetter: false,
      onError: ({ message }) => void web.see("onError", message)
    })
    await untilSuccess(async () => expect((await hr.call("Records", { topic })).text).toContain("misdirected"))
    expect((await web.call("Jobs", { group: "web.stray" })).status).toBe(403)
    expect(await hr.run("group jobs hr.workers")).not.toContain("misdirected")
    expect(await hr.result("Redrive", { group: "hr.workers" })).toMatchObject({ redriven: 1, failed: 0 })
  })
})
