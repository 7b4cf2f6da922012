/** Holds every entrance of an operation to the same checks. A row provokes one reason, and a column is an entrance. */
import type { connectAdmin } from "@chronik-effect/admin/promises.ts"
import type { Finding } from "@chronik-effect/core/model/Reason.ts"
import { startCluster } from "@chronik-effect/testkit/index.ts"
import type { Browser, Page } from "playwright-core"
import { afterAll, beforeAll, describe, expect, test } from "vitest"
import { commandLine } from "../../../test/support/CommandLine.ts"
import { fileWith } from "../../plans/test/apply/Files.ts"
import { openBrowser, openPage } from "./Browser.ts"
import { taskCases } from "./TaskCases.ts"

let cluster: Awaited<ReturnType<typeof startCluster>>
let admin: ReturnType<typeof connectAdmin>
let browser: Browser | undefined
let tab: Page | undefined

beforeAll(async () => {
  const config = { "default.replication.factor": 2, "auto.create.topics.enable": true }
  cluster = await startCluster({ nodes: 3, adminPort: 0, schemaRegistry: true, config, waitTimeout: "90 seconds" })
  admin = cluster.adminClient
})

afterAll(async () => {
  await browser?.close()
  await cluster.close()
})

let names = 0
const nextName = (): string => `guarded-${names++}`

async function open(route: string): Promise<Page> {
  browser ??= await openBrowser()
  tab ??= (await openPage(browser, "about:blank")).page
  // A new query loads the console afresh, in the tab's current process.
  await tab.goto(`http://${cluster.node(1).admin}/?${nextName()}#/${route}`)
  return tab
}

const click = (page: Page, name: string): Promise<void> => page.getByRole("button", { name, exact: true }).click()

async function run(...words: ReadonlyArray<string>): Promise<{ readonly stdout: string; readonly stderr: string }> {
  const printed = await commandLine(...words, "-b", cluster.bootstrap)
  expect(printed.code, printed.stderr).toBe(0)
  return printed
}

const warningsIn = ({ stderr }: { readonly stderr: string }): ReadonlyArray<string> =>
  stderr.split("\n").filter((line) => /^(warning|note): /.test(line))

const findingsIn = ({ stdout }: { readonly stdout: string }): ReadonlyArray<Finding> => JSON.parse(stdout).findings

const shownIn = (page: Page): Promise<ReadonlyArray<string>> =>
  page.locator("dialog :is(.warn, .bad)").allTextContents()

/** The only reason that the input provokes, with a phrase of its sentence. Without one, every entrance must be silent. */
type Row<Input> = readonly [title: string, input: Input, tag?: string, phrase?: string]

/** Runs the operation on a resource of this name, and returns its findings or the warnings that a person sees. */
type Entrance<Input> = (name: string, input: Input) => Promise<ReadonlyArray<Finding | string> | undefined>

const WARNINGS: ReadonlyArray<string | undefined> = ["retention-unit", "key-partitioner", "offset-outside-log"]
const levelOf = (tag: string | undefined): string => (WARNINGS.includes(tag) ? "warning" : "notice")

function table<Input>(
  rows: ReadonlyArray<Row<Input>>,
  entrances: Readonly<Record<string, Entrance<Input>>>,
  accepts: (entrance: string, input: Input) => boolean = () => true
): void {
  for (const [entrance, enter] of Object.entries(entrances))
    for (const [title, input, tag, phrase = ""] of rows.filter(([, input]) => accepts(entrance, input)))
      test(`${title}: ${entrance}`, { tags: entrance === "console" ? ["chromium"] : [] }, async () => {
        const found = (await enter(nextName(), input)) ?? []
        expect(found.map((one) => (typeof one === "string" ? one : one.message))).toEqual(
          tag ? [expect.stringContaining(phrase)] : []
        )
        for (const one of found)
          if (typeof one !== "string") expect(one).toMatchObject({ level: levelOf(tag), reason: { _tag: tag } })
      })
}

interface NewTopic {
  readonly replicationFactor?: number
  readonly configs?: Readonly<Record<string, string>>
}

describe("creating a topic", () => {
  const withConfig = (name: string, value: string): NewTopic => ({ replicationFactor: 3, configs: { [name]: value } })
  const pairsOf = ({ configs = {} }: NewTopic) => Object.entries(configs).map((pair) => pair.join("="))
  const create = (topic: string, input: NewTopic, ...more: ReadonlyArray<string>) => {
    const replicas = input.replicationFactor ? ["-r", `${input.replicationFactor}`] : []
    return run(
      "topic",
      "create",
      topic,
      ...replicas,
      ...pairsOf(input).flatMap((pair) => ["--config", pair]),
      "--yes",
      ...more
    )
  }
  const apply = (topic: string, input: NewTopic, ...more: ReadonlyArray<string>) =>
    run("apply", fileWith(`topics: { ${topic}: ${JSON.stringify(input)} }`), "--yes", ...more)
  table<NewTopic>(
    [
      ["three replicas", { replicationFactor: 3 }],
      ["one replica", { replicationFactor: 1 }, "few-replicas", "only 1 replica"],
      ["two replicas by default", {}, "few-replicas", "only 2 replicas"],
      ["a retention in seconds", withConfig("retention.ms", "86400"), "retention-unit", "only 1.4 minutes"],
      ["a size above the limit", withConfig("max.message.bytes", "2000000000"), "size-lowered", "is lowered to"],
      ["a tier's config", withConfig("local.retention.ms", "1d"), "local-retention-without-tier", "has no effect"]
    ],
    {
      command: async (topic, input) => warningsIn(await create(topic, input)),
      "command with --json": async (topic, input) => findingsIn(await create(topic, input, "--json")),
      "admin client": async (topic, input) => (await admin.createTopic({ topic, ...input })).findings,
      checkTopic: async (topic, input) => (await admin.checkTopic({ topic, ...input })).findings,
      apply: async (topic, input) => warningsIn(await apply(topic, input)),
      "apply with --json": async (topic, input) => findingsIn(await apply(topic, input, "--json")),
      console: async (topic, input) => {
        const page = await open("topics")
        await click(page, "New topic")
        await page.getByLabel("Replicas").fill(`${input.replicationFactor ?? ""}`)
        await page.getByLabel("Configs").fill(pairsOf(input).join("\n"))
        await page.getByLabel("Name", { exact: true }).fill(topic)
        await page.locator("dialog [aria-busy=false]").waitFor({ state: "attached" })
        const shown = await shownIn(page)
        const isMistake = input.configs?.["retention.ms"] !== undefined
        expect(await page.getByRole("button", { name: "Create", exact: true }).isDisabled()).toBe(isMistake)
        if (isMistake) await page.getByLabel("Continue despite the warning").check()
        await click(page, "Create")
        await page.waitForURL(`**/topics/${topic}`)
        return shown
      }
    }
  )

  test("the console shows the findings afterward if the user did not wait for them", {
    tags: ["chromium"]
  }, async () => {
    const page = await open("topics")
    await page.route(/\/CheckTopic$/i, () => {}, { times: 1 })
    await click(page, "New topic")
    await page.getByLabel("Name", { exact: true }).fill("hurried")
    await click(page, "Create")
    await page.getByText("Topic hurried was created.").waitFor()
    expect(await shownIn(page)).toEqual([expect.stringContaining("only 2 replicas")])
    await page.unrouteAll()
  })
})

interface Write {
  readonly configs?: Readonly<Record<string, string>>
  readonly partitions?: number
  readonly record: { readonly key?: string; readonly value: string | null; readonly partition?: number }
  readonly ageMs?: number
}

describe("writing a record", () => {
  const compacted = { partitions: 6, configs: { "cleanup.policy": "compact" } }
  const tombstone = { key: "alice", value: null }
  const old = { record: { value: "a" }, ageMs: 10 * 86_400_000 }
  const prepare = async (topic: string, { configs = {}, partitions = 1 }: Write) => {
    await admin.createTopic({ topic, partitions, configs })
  }
  table<Write>(
    [
      ["a tombstone", { ...compacted, record: tombstone }],
      ["a key", { ...compacted, record: { key: "alice", value: "a" } }, "key-partitioner", "its old value"],
      ["a tombstone with its partition", { ...compacted, record: { ...tombstone, partition: 2 } }],
      ["a tombstone for the only partition", { ...compacted, partitions: 1, record: tombstone }],
      ["a key without compaction", { partitions: 6, record: { key: "alice", value: "a" } }],
      ["an old timestamp without retention", { ...old, configs: { "retention.ms": "-1" } }]
    ],
    {
      // Each file is checked separately, but a warning appears once.
      command: async (topic, input) => {
        await prepare(topic, input)
        const file = fileWith(JSON.stringify({ ...input.record, timestamp: input.ageMs && Date.now() - input.ageMs }))
        return warningsIn(await run("produce", topic, "--json", "--file", file, "--file", file))
      },
      "admin client": async (topic, input) => {
        await prepare(topic, input)
        const record = { ...input.record, createTimeMs: input.ageMs && Date.now() - input.ageMs }
        return (await admin.produce({ topic, records: [record, record] })).flatMap(({ findings = [] }) => findings)
      },
      console: async (topic, input) => {
        await prepare(topic, input)
        const { key = "", value, partition } = input.record
        const page = await open(`topics/${topic}`)
        await click(page, "Produce")
        const dialog = page.getByRole("dialog")
        await dialog.getByLabel("Key", { exact: true }).fill(key)
        await (value === null
          ? dialog.getByLabel("Null value").check()
          : dialog.getByLabel("Value", { exact: true }).fill(value))
        if (partition !== undefined) await dialog.getByLabel("Partition").fill(`${partition}`)
        await click(page, "Send")
        await dialog.getByText("Committed at offset").waitFor()
        return shownIn(page)
      }
    },
    // The console has no field for a timestamp.
    (entrance, { ageMs }) => entrance !== "console" || ageMs === undefined
  )

  test("the console writes text beside a subject if the user clears that subject", { tags: ["chromium"] }, async () => {
    const topic = nextName()
    await admin.createTopic({ topic })
    await admin.registerSchema({ subject: `${topic}-value`, schema: '"string"' })
    const page = await open(`topics/${topic}`)
    await click(page, "Produce")
    const dialog = page.getByRole("dialog")
    await expect.poll(() => dialog.getByLabel("Value subject").inputValue()).not.toBe("")
    await dialog.getByLabel("Value subject").fill("")
    await click(page, "Send")
    await dialog.getByText("Committed at offset").waitFor()
    expect(await shownIn(page)).toEqual([expect.stringContaining("expect a schema")])
  })

  test("an old timestamp that is replaced does not expire, and the command says that it is replaced", async () => {
    const [topic, timestamp] = ["replaced", Date.now() - old.ageMs]
    await prepare(topic, { ...old, configs: { "message.timestamp.type": "LogAppendTime" } })
    const [place] = await admin.produce({ topic, records: [{ value: "a", createTimeMs: timestamp }] })
    expect(place).not.toHaveProperty("findings")
    const file = fileWith(JSON.stringify({ value: "a", timestamp }))
    expect(warningsIn(await run("produce", topic, "--json", "--file", file, "--file", file))).toEqual([
      expect.stringContaining("replaces the timestamps")
    ])
  })

  test("the warning names the partition that the record is in, and the command names its flag", async () => {
    await admin.createTopic({ topic: "customers", ...compacted })
    const [place] = await admin.produce({ topic: "customers", records: [{ key: "alice", value: "a" }] })
    expect(place!.findings).toMatchObject([{ reason: { partitioner: "murmur2", partition: place!.partition } }])
    const words = ["produce", "customers", "-K", ":", "--file", fileWith("alice:a\n")]
    expect(warningsIn(await run(...words))).toEqual([
      expect.stringMatching(`partition ${place!.partition} .* Use --partition`)
    ])
    expect(warningsIn(await run(...words, "--partition", "0"))).toEqual([])
  })

  test("a write that creates its topic says so, and checks the new topic", async () => {
    expect(warningsIn(await run("produce", "implicit", "--file", fileWith("a\n")))).toEqual([
      expect.stringContaining("did not exist, so it was created"),
      expect.stringContaining("only 2 replicas")
    ])
    await expect(admin.produce({ topic: "missing", records: [{ value: "a" }] })).rejects.toMatchObject({
      _tag: "NotFound"
    })
  })
})

/** The topic has the offsets 0 to 9, of which those below `start` are deleted. */
interface Reset {
  readonly committed?: number
  readonly start?: number
  readonly offset: number
}

describe("resetting a group", () => {
  const prepare = async (topic: string, { committed, start, offset }: Reset) => {
    await admin.createTopic({ topic })
    await admin.produce({ topic, records: Array.from({ length: 10 }, () => ({ value: "a" })) })
    const scope = { group: topic, topics: [{ topic }] }
    if (committed !== undefined) await admin.resetGroup({ ...scope, to: { offset: committed } })
    if (start !== undefined) await admin.deleteRecords({ topic, partition: 0, offset: start })
    return { ...scope, to: { offset } }
  }
  const reset = async (name: string, input: Reset, ...more: ReadonlyArray<string>) => {
    await prepare(name, input)
    return run("group", "reset", name, "--topic", name, "--to-offset", `${input.offset}`, "--yes", ...more)
  }
  table<Reset>(
    [
      ["an ordinary reset", { committed: 2, offset: 5 }],
      ["a new group", { offset: 5 }, "group-created", "does not exist, so the reset creates it"],
      ["an offset beyond the end", { committed: 2, offset: 99 }, "offset-outside-log", "outside the log"],
      ["deleted records", { committed: 2, start: 7, offset: 10 }, "unread-records-deleted", "removed up to 5 records"]
    ],
    {
      command: async (name, input) => warningsIn(await reset(name, input, "--execute")),
      "command with --json": async (name, input) => findingsIn(await reset(name, input, "--execute", "--json")),
      "admin client": async (name, input) => (await admin.resetGroup(await prepare(name, input)))[0]!.findings,
      "admin client's dry run": async (name, input) =>
        (await admin.resetGroup({ ...(await prepare(name, input)), dryRun: true }))[0]!.findings,
      plan: async (name, input) => (await admin.plan({ call: "resetGroup", ...(await prepare(name, input)) })).findings,
      console: async (name, input) => {
        await prepare(name, input)
        const page = await open(`groups/${name}`)
        await page.getByRole("button", { name: /^Reset/ }).click()
        await page.getByLabel("Reset to").selectOption("offset")
        await page.getByLabel("Offset", { exact: true }).fill(`${input.offset}`)
        await page.getByText(`to ${Math.min(10, input.offset)}, and skip`).waitFor()
        // A notice needs no confirmation.
        expect(await page.getByLabel("Continue despite the warning").count()).toBe(input.offset > 10 ? 1 : 0)
        return shownIn(page)
      }
    },
    // The console offers a reset only on the page of a group.
    (entrance, { committed }) => entrance !== "console" || committed !== undefined
  )

  test.for([
    { input: { offset: 5 }, warnings: [] },
    { input: { committed: 2, start: 7, offset: 10 }, warnings: [] },
    { input: { committed: 2, offset: 99 }, warnings: [expect.stringContaining("outside the log")] }
  ])("a plan's warnings stop a program only at a likely mistake: $input", async ({ input, warnings }) => {
    const plan = await admin.plan({ call: "resetGroup", ...(await prepare(nextName(), input)) })
    expect(plan).toMatchObject({
      warnings,
      unknowns: [],
      findings: [{ level: warnings.length > 0 ? "warning" : "notice" }]
    })
  })

  test("a plan does not count deleted records as skipped", async () => {
    const change = await prepare("skipping", { committed: 2, start: 7, offset: 10 })
    const { effects } = await admin.plan({ call: "resetGroup", ...change })
    expect(effects).toMatchObject([
      { from: 2, to: 10, count: 3, text: expect.stringContaining("skip up to 3 records") }
    ])
  })
})

describe("a daily task in the console", { tags: ["chromium"], timeout: 120_000 }, () =>
  taskCases(() => ({ admin, bootstrap: cluster.bootstrap, open }))
)
