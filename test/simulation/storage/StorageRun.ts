/** The operations of a replica on its store during one process run. Each is also applied to the model. */
import type { Prng } from "@chronik-effect/core/base/Prng.ts"
import type { TopicSettings } from "@chronik-effect/core/config/TopicSettings.ts"
import { ProducerState } from "@chronik-effect/core/log/ProducerState.ts"
import type { PartitionStore } from "@chronik-effect/server/storage/log/PartitionStore.ts"
import { saveLeaderProducers } from "@chronik-effect/server/storage/log/PartitionStoreSnapshots.ts"
import { Effect } from "effect"
import {
  append,
  makeBatch,
  openStream,
  readAll
} from "../../../packages/server/test/storage/log/PartitionStoreWorld.ts"
import { differenceOf, seenIn } from "./LogComparison.ts"
import {
  appended,
  bytesOf,
  type Excuses,
  emptyLog,
  type LogState,
  NOW_MILLIS,
  nextEntry,
  transactionsOf,
  truncateAt
} from "./LogModel.ts"
import { type Layers, PLACED_BYTES_MIN, type StorageProcess } from "./StorageProcess.ts"

/** The state that outlives the processes. */
export interface History {
  readonly settings: Omit<TopicSettings, "compacts"> & { compacts: boolean }
  /** The share of batches that have a producer id. */
  readonly numberedShare: number
  readonly hasSlowWal: boolean
  readonly excuses: Excuses
  readonly say: (line: string) => void
  /** The states that a crash may leave, each with the WAL's end address after it. The last one is the current state. */
  states: Array<{ readonly log: LogState; address: number }>
  committed: number
  /** Compaction has relied on the log below this offset, so no truncation may go there. */
  cleanable: number
  serial: number
}

const STREAM = 1
const OTHER_BATCH = makeBatch({ records: 1, bytes: 9000 })

export class StorageRun {
  readonly #history: History
  readonly #process: StorageProcess
  readonly #layers: Layers
  #store: PartitionStore
  #cleanings = 0
  #isNew = false

  constructor(history: History, process: StorageProcess, layers: Layers) {
    this.#history = history
    this.#process = process
    this.#layers = layers
    this.#store = this.#open()
    openStream(layers, STREAM + 1)
  }

  get #log(): LogState {
    return this.#history.states.at(-1)!.log
  }

  #open(): PartitionStore {
    const store = openStream(this.#layers, STREAM, this.#history.settings)
    const highWatermark = () => Math.min(this.#history.committed, store.logEndOffset)
    const lastStableOffset = () => {
      const first = store.producers.transactions.firstUnstable(highWatermark())
      return Math.max(store.logStartOffset, first < 0 ? highWatermark() : Math.min(first, highWatermark()))
    }
    store.owner = { highWatermark, lastStableOffset, startAt: (offset) => store.startAt(offset) }
    return store
  }

  /** Checks that the recovered state is one that the crash may have left, and makes it the only state. */
  async begin(): Promise<void> {
    const history = this.#history
    const log = await this.#matching(history.states.map(({ log }) => log))
    history.states = [{ log, address: 0 }]
    history.committed = Math.max(log.start, this.#store.notedHighWatermark)
    this.#layers.stores.sweep(() => true)
    this.#layers.flusher.start()
    if (log.hostedAt % 2 === 0) await this.#host()
  }

  async #matching(logs: ReadonlyArray<LogState>): Promise<LogState> {
    const store = this.#store
    const { logStartOffset: start, logEndOffset: end, hostedAt } = store
    const files = store.segments.files.map((file) => `${file.baseOffset}-${file.endOffset}`)
    this.#history.say(`found ${start}-${end}, files ${files.join(" ")}, clean to ${store.cleanedOffset}`)
    const hosted = logs.filter((log) => log.hostedAt === hostedAt)
    // A log start may be durable while a large batch before it is torn.
    const alike = hosted.some((log) => log.start === start) ? hosted.filter((log) => log.end === end) : []
    if (alike.length === 0) {
      const due = new Set(logs.map((log) => `${log.start}-${log.end}@${log.hostedAt}`))
      throw new Error(`the log is ${start}-${end}@${hostedAt}, not ${[...due].join(" or ")}`)
    }
    const seen = seenIn(store, await this.#process.run("a read", readAll(store, start, end, 1e6)))
    const differences = alike.map((log) => differenceOf(store, seen, { ...log, start }, this.#history.excuses))
    const log = alike[differences.lastIndexOf(undefined)]
    if (log === undefined) throw new Error([...new Set(differences)].join("; or "))
    return { ...log, start }
  }

  /** Drops the states before the newest durable one, which a crash can no longer bring back. */
  forgetOverwritten(): void {
    const { states } = this.#history
    const durable = this.#layers.wal.durableAddress()
    states.splice(
      0,
      states.findLastIndex(({ address }) => address <= durable)
    )
  }

  /** Applies a change. `attempt` returns false while the WAL has no space. */
  async #change(line: string, logs: ReadonlyArray<LogState>, attempt: () => boolean): Promise<void> {
    const { wal, flusher } = this.#layers
    const states = logs.map((log) => ({ log, address: Number.POSITIVE_INFINITY }))
    if (line !== "") this.#history.say(line)
    this.#history.states.push(...states)
    let turns = 0
    await this.#process.until("the wait for space", () => {
      if (++turns % 50 === 0) this.#process.fork(flusher.idle)
      return attempt()
    })
    for (const state of states) state.address = wal.segments().at(-1)!.endAddress
  }

  /** Logs are created at odd metadata offsets, and dropped at even ones. */
  async #host(): Promise<void> {
    const at = this.#log.hostedAt + 1
    this.#history.cleanable = 0
    this.#isNew = true
    await this.#change(`host at ${at}`, [emptyLog(at)], () => this.#store.noteHosted(at))
  }

  async #append(random: Prng, valueBytes: number): Promise<void> {
    const history = this.#history
    if (this.#store.epochs.size === 0) await this.epoch()
    const entry = nextEntry(this.#log, random, history.serial++, valueBytes, history.numberedShare)
    const [log, bytes] = [appended(this.#log, entry), bytesOf(entry)]
    history.excuses.appended(log)
    const line = `append ${entry.base}-${entry.end} ${entry.kind} ${entry.producerId}/${entry.producerEpoch}, ${bytes.length} B`
    await this.#change(line, [log], () => append(this.#store, bytes, log.epochs.at(-1)!.epoch) !== undefined)
  }

  async small(random: Prng): Promise<void> {
    for (let i = random.pick([1, 1, 3, 10]); i > 0; i--) await this.#append(random, random.pick([0, 0, 600, 8000]))
  }

  async large(random: Prng): Promise<void> {
    for (let i = random.between(1, 3); i > 0; i--) await this.#append(random, PLACED_BYTES_MIN + random.below(3000))
  }

  epoch(): Promise<void> {
    const [log, epoch] = [this.#log, this.#history.serial++]
    const next = { ...log, epochs: [...log.epochs, { epoch, start: log.end }] }
    return this.#change(`epoch ${epoch}`, [next], () => this.#store.beginEpoch(epoch))
  }

  async commit(random: Prng): Promise<void> {
    // A majority may have records that this disk does not have yet.
    if (random.chance(0.5)) await this.flush()
    const history = this.#history
    const offset = this.#log.entries.at(-random.pick([1, 1, 2, 5]))?.end ?? 0
    history.committed = Math.max(history.committed, offset)
    history.say(`commit ${history.committed}`)
    history.excuses.committed(this.#log, history.committed)
    if (this.#cleanings > 0) this.#excuseCleaning()
    this.#store.producers.transactions.firstUnstable(history.committed)
    if (random.chance(0.5)) this.#store.noteHighWatermark(history.committed)
  }

  truncateTail(random: Prng): Promise<void> {
    return this.#truncateAbove(random, this.#history.committed)
  }

  /** Truncates committed records, as after an unclean election. */
  truncateDeep(random: Prng): Promise<void> {
    return this.#truncateAbove(random, 0)
  }

  async #truncateAbove(random: Prng, floor: number): Promise<void> {
    const [history, log] = [this.#history, this.#log]
    const places = log.entries.filter(({ base }) => base >= Math.max(floor, log.start, history.cleanable))
    if (places.length === 0) return
    const { base } = random.pick(places.slice(-random.pick([2, 6, 40])))
    const { epoch } = log.epochs.findLast(({ start }) => start <= base)!
    history.committed = Math.min(history.committed, base)
    await this.#change(`truncate ${base}`, [truncateAt(log, base, epoch)], () => this.#store.truncateTo(base, epoch))
  }

  async start(random: Prng): Promise<void> {
    const { committed } = this.#history
    if (committed <= this.#log.start) return
    const start = random.chance(0.3) ? committed : random.between(this.#log.start + 1, committed)
    await this.#change(`start at ${start}`, [{ ...this.#log, start }], () => {
      this.#store.startAt(start)
      return this.#store.noteLogStart()
    })
  }

  /** Resets the log, as if the leader's log started beyond its end. */
  async reset(random: Prng): Promise<void> {
    // A leader sends a reset only after it has heard from a new or reset log.
    if (this.#isNew) await this.flush()
    this.#isNew = true
    const [history, store, old] = [this.#history, this.#store, this.#log]
    let log = old
    for (let i = random.between(1, 6); i > 0; i--) {
      log = appended(log, nextEntry(log, random, history.serial++, 0, history.numberedShare))
      history.excuses.appended(log)
    }
    const producers = new ProducerState()
    for (const entry of log.entries) producers.appended(bytesOf({ ...entry, valueBytes: 0 }), 0, entry.base, NOW_MILLIS)
    const [start, epoch] = [log.end, history.serial++]
    history.excuses.committed(log, start)
    const emptied = truncateAt(old, old.start, -1)
    const steps = [emptied, { ...log, start, epochs: [] }, { ...log, start, epochs: [{ epoch, start }] }]
    await this.#change(`reset to ${start}`, steps, () => {
      if (!store.truncateTo(store.logStartOffset)) return false
      store.startAt(start)
      if (!store.noteLogStart() || !store.beginEpoch(epoch)) return false
      if (producers.isEmpty) return true
      store.producers.decode(producers.encode())
      saveLeaderProducers(store)
      return true
    })
    history.committed = start
  }

  async move(random: Prng): Promise<void> {
    const { stores } = this.#layers
    const at = this.#log.hostedAt + 1
    this.#history.committed = 0
    await this.#change(`drop at ${at}`, [emptyLog(at)], () => {
      if (!this.#store.deleted) stores.drop(this.#store, at)
      return stores.noteDropped(STREAM, at)
    })
    if (random.chance(0.7)) await this.wait(random)
    this.#store = this.#open()
    await this.#host()
  }

  /** Advances the WAL with another partition's writes. */
  async others(random: Prng): Promise<void> {
    const other = openStream(this.#layers, STREAM + 1)
    const count = random.pick([4, 13, 13])
    this.#history.say(`${count} batches of another partition`)
    for (let i = 0; i < count; i++) await this.#change("", [], () => append(other, OTHER_BATCH) !== undefined)
    other.startAt(other.logEndOffset)
    if (random.chance(0.7)) await this.#work(random, "flush segments", this.#layers.flusher.idle)
  }

  flushPartition(random: Prng): Promise<void> {
    const end = random.chance(0.5) ? undefined : this.#history.committed
    return this.#work(random, "flush the partition", this.#layers.flusher.flushNow(this.#store, end))
  }

  checkpoint(random: Prng): Promise<void> {
    return this.#work(random, "checkpoint", this.#layers.stores.checkpoint)
  }

  compact(random: Prng): Promise<void> {
    const { settings } = this.#history
    const stays = random.chance(0.5)
    settings.compacts = true
    this.#layers.stores.context.uncleaned.add(this.#store)
    this.#cleanings++
    this.#excuseCleaning()
    const round = Effect.map(this.#layers.cleaner.round, () => {
      if (--this.#cleanings === 0) settings.compacts = stays
    })
    return this.#work(random, "compact", round)
  }

  #excuseCleaning(): void {
    const history = this.#history
    // A snapshot may know that a transaction marker is committed even if a crash has lost the high watermark.
    const ended = transactionsOf(this.#log).filter(({ entries }) => history.excuses.ended.has(entries[0]!))
    history.cleanable = Math.max(history.cleanable, history.committed, ...ended.map(({ marker }) => marker?.end ?? 0))
    history.excuses.cleaning(this.#log, history.cleanable)
  }

  async #work(random: Prng, what: string, effect: Effect.Effect<unknown, unknown>): Promise<void> {
    const isAwaited = random.chance(0.5)
    this.#history.say(isAwaited ? what : `begin to ${what}`)
    if (isAwaited) return void (await this.#process.run(what, effect))
    this.#process.fork(effect)
    await this.wait(random)
  }

  flush(): Promise<void> {
    this.#history.say("flush")
    return this.#process.run("a flush", this.#layers.wal.awaitDurable)
  }

  wait(random: Prng): Promise<void> {
    let turns = random.below(random.pick([4, 12, 40]))
    return this.#process.until("some turns", () => turns-- === 0)
  }

  async look(): Promise<void> {
    // The records and the list of aborted transactions must be read at the same moment.
    await this.#process.until("compaction", () => this.#cleanings === 0)
    await this.#matching([this.#log])
  }
}
