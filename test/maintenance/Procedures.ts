/** The manual's procedures and the libraries' first calls that leave the nodes alone, so that they can share a cluster. */
import { mkdtempSync, readFileSync, writeFileSync } from "node:fs"
import { join } from "node:path"
import { waitTopicOf } from "@chronik-effect/client/jobs/JobTopics.ts"
import { connectQueue, type Job, type Queue } from "@chronik-effect/queue/index.ts"
import type { Manifest } from "@chronik-effect/transfer/backup/Manifest.ts"
import { expect, vi } from "vitest"
import { Site } from "../support/Site.ts"
import { type Cluster, PATIENCE } from "./Cluster.ts"
import { type Outcome, readersOf, recordsOf, type TopicOutcome } from "./Outcome.ts"

export interface Steps {
  /** Runs in the state, and again after it if it has failed. Its result is a part of the outcome. */
  readonly run: () => Promise<unknown>
  /** Runs after the state, and waits for what `run` has only started. */
  readonly finish?: () => Promise<void>
}

export interface Procedure {
  /** The procedure's topic, which has two partitions. The names of all topics that the procedure creates contain it. */
  readonly topic: string
  /** Runs before the first node starts. */
  readonly configure?: (cluster: Cluster) => Promise<void>
  /** Runs before the state begins. It writes the topic's first records, at least one per partition. */
  readonly prepare: (cluster: Cluster, topic: string) => Promise<Steps>
  /** What a calm cluster's outcome must match. */
  readonly calm: { readonly topics?: Record<string, Partial<TopicOutcome>> } & Partial<Omit<Outcome, "topics">>
}

/** The records of a procedure's topic at the end. All but the last precede the state. */
export const RECORDS = ['"a"', '"b"', '"c"', '"d"', '"later"']

const KEEP = { "retention.unfinished": "keep" }

const threeEach = (partitions: number): ReadonlyArray<number> => Array(partitions).fill(3)

/** Returns a `prepare` for a topic of plain records. */
export const withRecords =
  (stepsOf: (cluster: Cluster, topic: string) => Steps): Procedure["prepare"] =>
  async (cluster, topic) => {
    const records = RECORDS.slice(0, -1).map((value, i) => ({ value, partition: i % 2 }))
    await cluster.admin.produce({ topic, records })
    return stepsOf(cluster, topic)
  }

/** Returns a `prepare` for a topic of jobs. Its queue stays open until the outcome is read, as an application's does. */
const withJobs =
  (stepsOf: (cluster: Cluster, topic: string, queue: Queue) => Steps | Promise<Steps>): Procedure["prepare"] =>
  async (cluster, topic) => {
    const queue = cluster.clients.use(await connectQueue({ brokers: cluster.brokers }))
    for (const [i, value] of RECORDS.slice(0, -1).entries())
      await queue.send(topic, JSON.parse(value), { key: "ad"[i % 2]! })
    return stepsOf(cluster, topic, queue)
  }

export const createTopic: Procedure = {
  topic: "created",
  prepare: withRecords((cluster, topic) => ({
    run: async () => {
      await cluster.run(`topic create ${topic}-default --partitions 4`)
      await cluster.run(`topic create ${topic}-chosen --replication-factor 3 --config min.insync.replicas=2`)
      await cluster.admin.produce({ topic: `${topic}-chosen`, records: [{ value: "first" }] })
    }
  })),
  calm: {
    topics: {
      "created-default": { replicas: threeEach(4) },
      "created-chosen": { replicas: [3], configs: { "min.insync.replicas": "2" }, records: ["first"] }
    }
  }
}

export const growTopic: Procedure = {
  topic: "grown",
  prepare: withRecords((cluster, topic) => ({
    run: async () => {
      await cluster.run(`topic alter ${topic} --partitions 5`)
      await cluster.admin.produce({ topic, records: [{ partition: 4, value: "new" }] })
    }
  })),
  calm: { topics: { grown: { replicas: threeEach(5), records: [...RECORDS, "new"] } } }
}

export const sendDelayedJob: Procedure = {
  topic: "delayed",
  prepare: withJobs((cluster, topic, queue) => ({
    run: async () => void (await queue.send(topic, "due", { delayMs: 300 })),
    finish: async () => {
      const due = expect.objectContaining({ value: '"due"' })
      await expect.poll(() => recordsOf(cluster, topic), PATIENCE).toContainEqual(due)
    }
  })),
  calm: {
    topics: {
      delayed: { configs: KEEP, records: [...RECORDS, '"due"'].sort() },
      [waitTopicOf("delayed")]: { replicas: threeEach(12) }
    }
  }
}

const JOB_ERROR = "This job always fails."

/** Starts a worker that fails the job "b" twice, and waits for its dead letter. */
async function failOneJob({ admin }: Cluster, topic: string, queue: Queue) {
  const errors = new Set<string>()
  const attempts = new Set<number>()
  const handle = ({ value, attempt }: Job): void => {
    if (value !== "b") return
    attempts.add(attempt)
    throw new Error(JOB_ERROR)
  }
  const onError = ({ message }: Error): void => void errors.add(message)
  const worker = await queue.work(topic, handle, { group: topic, retry: { delaysMs: [100] }, onError })
  const deadJobs = async () => {
    const { jobs } = (await admin.jobs({ group: topic })).dead
    if (jobs.length === 0) throw new Error(`No job is dead. The worker has reported:\n${[...errors].join("\n")}`)
    return jobs.map(({ value, error }) => ({ value, error }))
  }
  const dead = await vi.waitFor(deadJobs, PATIENCE)
  return { worker, result: { attempts: [...attempts], dead } }
}

export const startWorker: Procedure = {
  topic: "worked",
  prepare: withJobs((cluster, topic, queue) => ({ run: async () => (await failOneJob(cluster, topic, queue)).result })),
  calm: {
    topics: { "dlq.worked": { replicas: [3], configs: KEEP, records: ['"b"'] } },
    result: { attempts: [1, 2], dead: [{ value: '"b"', error: JOB_ERROR }] }
  }
}

export const redriveJob: Procedure = {
  topic: "mended",
  prepare: withJobs(async (cluster, topic, queue) => {
    await (await failOneJob(cluster, topic, queue)).worker.stop()
    return {
      run: async () => {
        const { redriven } = await queue.redrive(topic)
        const handled: Array<unknown> = []
        await queue.work(topic, ({ value }) => void handled.push(value), { group: topic })
        await expect.poll(() => handled, PATIENCE).toContain("b")
        return { redriven, dead: (await cluster.admin.jobs({ group: topic })).dead.count }
      }
    }
  }),
  calm: { topics: { "dlq.mended": { configs: KEEP } }, result: { redriven: 1, dead: 0 } }
}

export const applyFile: Procedure = {
  topic: "applied",
  prepare: withRecords((cluster, topic) => ({
    run: async () => {
      const file = join(cluster.site.folder, "kafka.yaml")
      const topics = {
        [topic]: { partitions: 3, replicationFactor: 3, configs: { "retention.ms": "30d" } },
        [`${topic}-new`]: { partitions: 2, replicationFactor: 3, configs: { "min.insync.replicas": 2 } }
      }
      writeFileSync(file, JSON.stringify({ topics }))
      await cluster.run(`apply ${file}`)
      const { changes } = JSON.parse(await cluster.run(`apply ${file} --dry-run --json`))
      const exported = (await cluster.run("apply --export")).match(new RegExp(`^  ${topic}.*\n(    .*\n)*`, "gm"))
      return { changes, exported }
    }
  })),
  calm: {
    topics: {
      applied: { replicas: threeEach(3), configs: { "retention.ms": "2592000000" } },
      "applied-new": { replicas: threeEach(2), configs: { "min.insync.replicas": "2" } }
    },
    result: { changes: [], exported: Array(2).fill(expect.stringContaining("replicationFactor: 3")) }
  }
}

/** The outcome of a topic that was restored under another name. */
export const restored = (topic: string): Procedure["calm"] => ({
  topics: { [`${topic}-restored`]: { replicas: threeEach(2), records: RECORDS } },
  committed: { [`${topic}-restored-0`]: 1, [`${topic}-restored-1`]: 1 }
})

/** Returns a call that makes one backup, and returns its folder. A backup that warns lacks something, so it does not count. */
function backingUp(cluster: Cluster, flags: string): () => Promise<string> {
  let complete: string | undefined
  return async () => {
    if (complete !== undefined) return complete
    const folder = mkdtempSync(join(cluster.site.folder, "backup-"))
    await cluster.run(`backup ${folder} ${flags}`, { isStrict: true })
    complete = folder
    return folder
  }
}

function savedIn(folder: string, topic: string) {
  const { topics, offsets }: Manifest = JSON.parse(readFileSync(join(folder, "manifest.json"), "utf8")).backup
  const own = topics.filter(({ name }) => name.includes(topic)).sort((a, b) => a.name.localeCompare(b.name))
  return {
    topics: own.map(({ topicId: _, partitions, ...saved }) => ({ ...saved, partitions: partitions.length })),
    offsets: offsets.filter(({ group }) => group === readersOf(topic))
  }
}

export const backUp: Procedure = {
  topic: "saved",
  prepare: withRecords((cluster, topic) => {
    const backup = backingUp(cluster, `--topic ${topic}`)
    return {
      run: async () => {
        const folder = await backup()
        await cluster.run(`restore ${folder} --topic ${topic}=${topic}-restored`)
        return savedIn(folder, topic)
      }
    }
  }),
  calm: { ...restored("saved"), result: { topics: [{ replicationFactor: 3, partitions: 2 }], offsets: { length: 2 } } }
}

/** Backs up the whole cluster with a dead and a waiting job, and restores it on a new node. */
export const backUpQueue: Procedure = {
  topic: "queued",
  prepare: withJobs(async (cluster, topic, queue) => {
    await (await failOneJob(cluster, topic, queue)).worker.stop()
    await queue.send(topic, "waiting", { delayMs: 30 * 86_400_000 })
    const backup = backingUp(cluster, "--timeout 10")
    return {
      run: async () => {
        const folder = await backup()
        await using target = new Site()
        const { admin } = await target.start()
        await target.run("restore", folder)
        const { waiting, dead } = await admin.jobs({ group: topic })
        const [waits, died] = [waiting, dead].map(({ jobs }) => jobs.map(({ value }) => value))
        return { factors: savedIn(folder, topic).topics.map((one) => [one.name, one.replicationFactor]), waits, died }
      }
    }
  }),
  calm: { result: { factors: expect.arrayContaining([["dlq.queued", 3]]), waits: ['"waiting"'], died: ['"b"'] } }
}
