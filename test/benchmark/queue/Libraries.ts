/** The three job queues behind one interface. chronik-effect has its defaults, and the others are tuned for speed. */
import type * as Library from "@chronik-effect/queue/index.ts"
import { requirePeer } from "./Peers.ts"

export interface NamedQueue {
  readonly send: (job: object) => Promise<unknown>
  readonly sendAll: (jobs: ReadonlyArray<object>) => Promise<unknown>
  readonly work: (concurrency: number, handler: () => void) => Promise<unknown>
  readonly close: () => Promise<unknown>
}

/** The third argument of `client.ts` names the library of another checkout. */
const LIBRARY: string = process.argv[4] ?? "chronik-effect/queue"

export const fail = (error: unknown): never => {
  console.error(error)
  process.exit(1)
}

export const connectOurs = async (port: number): Promise<Library.Queue> =>
  (await import(LIBRARY)).connectQueue({ brokers: [`127.0.0.1:${port}`] })

async function ours(port: number, name: string): Promise<NamedQueue> {
  const queue = await connectOurs(port)
  return {
    send: (job) => queue.send(name, job),
    sendAll: (jobs) => Promise.all(jobs.map((job) => queue.send(name, job))),
    work: (concurrency, handler) => queue.work(name, async () => handler(), { concurrency, onError: fail }),
    close: () => queue.close()
  }
}

async function bullmq(port: number, name: string): Promise<NamedQueue> {
  const { Queue, Worker } = requirePeer("bullmq")
  const connection = { host: "127.0.0.1", port }
  const queue = new Queue(name, { connection, defaultJobOptions: { removeOnComplete: true } })
  const opened = [queue]
  return {
    send: (data) => queue.add("job", data),
    sendAll: (jobs) => queue.addBulk(jobs.map((data) => ({ name: "job", data }))),
    work: async (concurrency, handler) =>
      opened.push(new Worker(name, async () => handler(), { connection, concurrency }).on("error", fail)),
    close: () => Promise.all(opened.map((one) => one.close()))
  }
}

/** By default, pg-boss fetches one job every 2 s. Here it listens for notifications, takes batches, and never pauses. */
async function pgBoss(port: number, name: string): Promise<NamedQueue> {
  const { PgBoss } = requirePeer("pg-boss")
  const boss = new PgBoss({ host: "127.0.0.1", port, user: "bench", database: "postgres", useListenNotify: true })
  await boss.on("error", fail).start()
  await boss.createQueue(name, { notify: true, partition: true })
  return {
    send: (data) => boss.send(name, data),
    sendAll: (jobs) =>
      boss.insert(
        name,
        jobs.map((data) => ({ data }))
      ),
    work: async (batchSize, handler) => {
      await boss.getDb().executeSql("ANALYZE pgboss.job")
      const id: string = await boss.work(name, { batchSize }, async (jobs: ReadonlyArray<object>) => {
        jobs.forEach(handler)
        if (jobs.length === batchSize) boss.notifyWorker(id)
      })
    },
    close: async () => {
      await boss.offWork(name)
      await boss.deleteQueue(name)
      await boss.stop()
    }
  }
}

export const LIBRARIES: Readonly<Record<string, typeof ours>> = { "chronik-effect": ours, bullmq, "pg-boss": pgBoss }
