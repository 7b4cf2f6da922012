/** The operations of one replica on its store during one process run. Each is also applied to the model. */
import type { Prng } from "@chronik-effect/core/base/Prng.ts"
import { FILLER_OFFSETS_MAX, fillerBatch } from "@chronik-effect/core/log/CleanBatch.ts"
import { ProducerState } from "@chronik-effect/core/log/ProducerState.ts"
import type { PartitionStore } from "@chronik-effect/server/storage/log/PartitionStore.ts"
import { StorageError } from "@chronik-effect/server/storage/segment/StorageError.ts"
import { append } from "../../../packages/server/test/storage/log/PartitionStoreWorld.ts"
import type { History, LogHistory } from "./History.ts"
import { matchingState } from "./LogCheck.ts"
import { appended, bytesOf, emptyLog, type LogState, nextEntry, transactionsOf, truncateAt } from "./LogModel.ts"
import { listedFiles } from "./ManifestCheck.ts"
import { DIRECT_BYTES_MIN, type Layers, type StorageProcess } from "./StorageProcess.ts"
import { openLog } from "./StoredLog.ts"

/** How long a replica tries to write to a disk in trouble before it gives up. */
const TRY_MS = 5
const ELECTIONS = 1_100

export class ReplicaRun {
  readonly model: LogHistory
  readonly #history: History
  readonly #process: StorageProcess
  readonly #layers: Layers
  #store: PartitionStore

  constructor(model: LogHistory, history: History, process: StorageProcess, layers: Layers) {
    this.model = model
    this.#history = history
    this.#process = process
    this.#layers = layers
    this.#store = this.#open()
  }

  get store(): PartitionStore {
    return this.#store
  }

  get log(): LogState {
    return this.model.states.at(-1)!.log
  }

  #open(): PartitionStore {
    const store = openLog(this.#layers, this.model.logId, this.model.settings)
    const highWatermark = () => Math.min(this.model.committed, store.logEndOffset)
    const lastStableOffset = () => {
      const first = store.producers.transactions.firstUnstable(highWatermark())
      return Math.max(store.logStartOffset, first < 0 ? highWatermark() : Math.min(first, highWatermark()))
    }
    store.listen({ highWatermark, lastStableOffset })
    return store
  }

  /** Checks that the recovered state is one that the crash may have left, and makes it the only state. */
  recover(): void {
    const { model } = this
    const log = matchingState(
      this.#history,
      this.#process,
      model,
      this.#store,
      model.states.map(({ log }) => log)
    )
    if (log !== this.log) this.#history.reached("recovery: a log has lost unacknowledged changes")
    model.states = [{ log, address: 0 }]
    model.committed = Math.max(log.start, this.#store.manifest.state.highWatermark)
    for (const path of listedFiles(this.#store).keys()) this.#history.usedNames.add(path)
  }

  look(): void {
    matchingState(this.#history, this.#process, this.model, this.#store, [this.log])
  }

  /** Drops the states before the newest durable one, which a crash can no longer bring back. */
  forgetOverwritten(): void {
    const { states } = this.model
    const durable = this.#layers.wal.durableAddress()
    states.splice(
      0,
      states.findLastIndex(({ address }) => address <= durable)
    )
  }

  /** Makes a change that storage never rejects. It may wait in memory until the WAL has space. */
  #edit(line: string, log: LogState, change: () => void): void {
    const { wal } = this.#layers
    const [state, before] = [{ log, address: Number.POSITIVE_INFINITY }, wal.endAddress()]
    this.#history.say(`${this.model.logId}: ${line}`)
    this.model.states.push(state)
    change()
    if (wal.endAddress() > before) state.address = wal.endAddress()
    else if (this.#history.trouble !== undefined) this.#history.reached("fault: an edit waits for space")
  }

  /** Repeats `attempt` until the WAL has space. Gives up and returns false if the disk is in trouble. */
  #write(line: string, log: LogState, attempt: () => boolean): boolean {
    const { states, logId } = this.model
    const state = { log, address: Number.POSITIVE_INFINITY }
    this.#history.say(`${logId}: ${line}`)
    states.push(state)
    if (this.#history.trouble === undefined) this.#process.until("the wait for space", attempt)
    else if (!this.#process.within(TRY_MS, attempt)) {
      this.#history.say("rejected")
      this.#history.reached("fault: a write is rejected")
      states.pop()
      return false
    }
    state.address = this.#layers.wal.endAddress()
    return true
  }

  /** Creates the log unless it exists. Logs are created at odd metadata offsets, and dropped at even ones. */
  host(): void {
    const { hostedAt, promised } = this.log
    if (hostedAt % 2 === 1) return
    this.model.cleanable = 0
    this.#edit(`host at ${hostedAt + 1}`, emptyLog(hostedAt + 1, promised), () => this.#store.noteHosted(hostedAt + 1))
  }

  #append(random: Prng, valueBytes: number): boolean {
    const history = this.#history
    if (this.#store.epochs.size === 0) this.epoch()
    const entry = nextEntry(this.log, random, history.serial++, valueBytes, history)
    const [log, bytes] = [appended(this.log, entry), bytesOf(entry)]
    this.model.excuses.appended(log)
    const line = `append ${entry.base}-${entry.end} ${entry.kind} ${entry.producerId}/${entry.producerEpoch}, ${bytes.length} B`
    return this.#write(line, log, () => append(this.#store, bytes, log.epochs.at(-1)!.epoch) !== undefined)
  }

  small(random: Prng): void {
    let count = random.pick([1, 1, 3, 10])
    while (count > 0 && this.#append(random, random.pick([0, 0, 600, 8000]))) count--
  }

  large(random: Prng): void {
    let count = random.between(1, 3)
    while (count > 0 && this.#append(random, DIRECT_BYTES_MIN + random.below(3000))) count--
  }

  epoch(): void {
    const [log, epoch] = [this.log, this.#history.serial++]
    const next = { ...log, epochs: [...log.epochs, { epoch, start: log.end }] }
    this.#edit(`begin epoch ${epoch}`, next, () => this.#store.beginEpoch(epoch))
  }

  /** Begins more empty epochs than a log keeps. */
  elections(): void {
    for (let i = 0; i < ELECTIONS; i++) this.epoch()
  }

  /** Appends fillers for billions of compacted offsets, as a follower does. Some end right before a 32-bit limit. */
  leap(random: Prng): void {
    if (this.#store.epochs.size === 0) this.epoch()
    for (let count = random.between(1, 3); count > 0; count--) {
      const { log } = this
      const [end, { epoch }] = [log.end + FILLER_OFFSETS_MAX - random.pick([0, 1, 5, 1e9]), log.epochs.at(-1)!]
      const bytes = fillerBatch(log.end, end, epoch)
      if (!this.#write(`leap to ${end}`, { ...log, end }, () => append(this.#store, bytes, epoch) !== undefined)) return
      if (end > 2 ** 32) this.#history.reached("log: offsets beyond 2^32")
    }
  }

  promise(): void {
    const promised = ++this.#history.serial
    this.#edit(`promise ${promised}`, { ...this.log, promised }, () => this.#store.notePromise(promised))
  }

  /** Waits until all changes so far are acknowledged. Returns false if the disk is in trouble and rejects that. */
  flush(): boolean {
    if (!this.#write("flush", this.log, () => this.#store.mark(0))) return false
    const listed = listedFiles(this.#store)
    this.#process.run("a flush", this.#layers.wal.awaitDurable)
    for (const path of listed.keys()) this.#history.usedNames.add(path)
    return true
  }

  /** Advances the high watermark. `onAdvance` runs before storage can act on it. */
  commit(random: Prng, onAdvance: () => void): void {
    // A majority may have records that this disk does not have yet.
    if (random.chance(0.5)) this.flush()
    const { model } = this
    const offset = this.log.entries.at(-random.pick([1, 1, 2, 5]))?.end ?? 0
    const highWatermark = Math.max(model.committed, offset)
    model.committed = highWatermark
    this.#history.say(`${model.logId}: commit ${highWatermark}`)
    model.excuses.committed(this.log, highWatermark)
    onAdvance()
    this.#store.producers.transactions.firstUnstable(highWatermark)
    if (random.chance(0.5) || highWatermark <= this.#store.manifest.state.highWatermark) return
    const next = { ...this.log, highWatermark }
    this.#edit("note the high watermark", next, () => this.#store.noteHighWatermark(highWatermark))
  }

  truncateTail(random: Prng): void {
    this.#truncateAbove(random, this.model.committed)
  }

  /** Truncates committed records, as after an unclean election. */
  truncateDeep(random: Prng): void {
    this.#truncateAbove(random, 0)
  }

  #truncateAbove(random: Prng, floor: number): void {
    const { model, log } = this
    const places = log.entries.filter(({ base }) => base >= Math.max(floor, log.start, model.cleanable))
    if (places.length === 0) return
    const { base } = random.pick(places.slice(-random.pick([2, 6, 40])))
    this.#truncate(base, log.epochs.findLast(({ start }) => start <= base)!.epoch)
  }

  #truncate(offset: number, epoch: number): void {
    const { model } = this
    model.committed = Math.min(model.committed, offset)
    try {
      this.#edit(`truncate to ${offset}`, truncateAt(this.log, offset, epoch), () =>
        this.#store.truncateTo(offset, epoch)
      )
    } catch (error) {
      if (!(error instanceof StorageError && this.#history.expectsErrors())) throw error
      this.#history.say(error.message)
      this.#history.reached("fault: a truncation fails")
      // A cluster rebuilds a replica whose code has thrown an exception.
      this.#drop()
      this.#create()
    }
  }

  start(random: Prng): void {
    const { committed } = this.model
    if (committed <= this.log.start) return
    const start = random.chance(0.3) ? committed : random.between(this.log.start + 1, committed)
    if (this.#store.storedProducers.isPartial) this.model.excuses.snapshotLost(this.log)
    this.#edit(`start at ${start}`, { ...this.log, start }, () => this.#store.startAt(start))
  }

  /** Resets the log, as if the leader's log started beyond its end. */
  reset(random: Prng): void {
    const [history, { model }, store] = [this.#history, this, this.#store]
    let log = this.log
    for (let i = random.between(1, 6); i > 0; i--) {
      log = appended(log, nextEntry(log, random, history.serial++, 0, history))
      model.excuses.appended(log)
    }
    const producers = new ProducerState(() => Number.POSITIVE_INFINITY)
    for (const entry of log.entries)
      producers.appended(bytesOf({ ...entry, valueBytes: 0 }), 0, entry.base, entry.timestamp)
    const [start, epoch] = [log.end, history.serial++]
    const state = producers.isEmpty ? undefined : producers.encode()
    model.excuses.committed(log, start)
    this.#edit(`reset to ${start}`, { ...log, start, epochs: [{ epoch, start }] }, () =>
      store.reset(start, epoch, false, state)
    )
    if (state !== undefined) history.reached("log: reset with the leader's producer state")
    model.committed = start
  }

  /** Removes the replica from the node, and adds it again. */
  move(random: Prng): void {
    this.#drop()
    if (random.chance(0.7)) this.#process.turns(random.below(random.pick([4, 12, 40])))
    this.#create()
  }

  #drop(): void {
    const { stores } = this.#layers
    const at = this.log.hostedAt + 1
    this.model.committed = 0
    this.#edit(`drop at ${at}`, emptyLog(at, this.log.promised), () => stores.drop(this.#store, at))
    this.#history.reached("log: dropped")
  }

  #create(): void {
    this.#store = this.#open()
    this.host()
  }

  /** Tells the model that the cleaner may be compacting this log. */
  excuseCleaning(): void {
    const { model, log } = this
    if (!model.settings.compacts) return
    // A snapshot may know that a transaction marker is committed even if a crash has lost the high watermark.
    const ended = transactionsOf(log).filter(({ entries }) => model.excuses.ended.has(entries[0]!))
    model.cleanable = Math.max(model.cleanable, model.committed, ...ended.map(({ marker }) => marker?.end ?? 0))
    model.excuses.cleaning(log, model.cleanable, this.#history.nowMillis, model.settings.deleteRetentionMs)
  }
}
