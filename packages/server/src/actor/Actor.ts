/**
 * An actor owns some state, and changes it one input at a time. It has a bounded mailbox (`Queue`) and a supervised
 * fiber that reads the mailbox. A `Behavior` says what the inputs do.
 *
 * **Messages** (`tell`, `ask`) are handled in order. The behavior may postpone a message, which also holds up the
 * messages behind it. Each message is either handled or passed to `reject`, so no sender waits forever.
 *
 * **Signals** (`signal`) overtake the mailbox, and are never postponed or rejected. They carry the events that a
 * postponed message may be waiting for, such as a commit. A signal is handled in the sender's call. If the actor is in
 * the middle of another input, the signal is handled right after that input.
 *
 * **Inline delivery.** Waking a fiber costs a few microseconds, which is too much per record batch. With
 * `wake: "inline"`, an idle actor therefore handles a message in the sender's call. The order, the statistics and the
 * defect policy are the same as on the fiber.
 *
 * **Defect policy.** If the behavior throws or one of its effects dies, wherever it was running:
 * 1. `onDefect` runs at once, and makes the state safe.
 * 2. The message that was being handled is rejected. The sender never sees the exception.
 * 3. The fiber fails, and the supervisor logs and counts the failure.
 * 4. The fiber restarts on the `restart` schedule, and continues with the waiting messages. If the schedule has ended,
 *    the actor stops, rejects all messages, and runs `onGiveUp`.
 */
import { Cause, Deferred, Effect, Exit, type Fiber, Queue, Scope } from "effect"
import { afterCallback, afterNextPoll, monotonicMicros } from "../io/process/EventLoopTick.ts"
import { type ActorStatistics, type FiberEntry, type FiberRegistry, Fibers } from "../observe/Fibers.ts"
import type { Observability } from "../observe/Observability.ts"
import { makeMailbox } from "./Mailbox.ts"
import { currentEntry, type Restart, superviseEntry } from "./Supervisor.ts"

/** Why a message was not handled: the mailbox was full, handling it caused a defect, or the actor has stopped. */
export type Rejection = "full" | "defect" | "stopped"

/**
 * When an idle actor handles a new message.
 * - `inline`: in the sender's call, without waking the fiber.
 * - `now`: in the sender's call, on the fiber.
 * - `afterCallback`: when the current callback returns, so that messages from one callback share a round.
 * - `afterPoll`: when the event loop has read all sockets, so that messages from one tick share a round.
 */
export type Wake = "inline" | "now" | "afterCallback" | "afterPoll"

export interface Behavior<Message, Signal = never> {
  /** The name in logs and listings, such as `partition orders-3`. */
  readonly name: string
  /** The component of the node that the actor belongs to. */
  readonly part: string
  /** The maximum number of waiting messages. */
  readonly capacity: number
  readonly wake: Wake
  readonly restart: Restart
  /** The maximum number of messages in one round. Default: all that were waiting when the round began. */
  readonly roundMax?: number
  /**
   * Whether a round does little else than send signals. The end of one signal then counts as the start of the next,
   * which halves their clock reads.
   */
  readonly relaysSignals?: boolean
  /** Runs on the fiber before the first message, and again after each restart. Its scope closes at a defect or a stop. */
  readonly start?: Effect.Effect<unknown, never, Scope.Scope>
  /**
   * Handles a message. To postpone the message, returns an effect: the fiber waits for the effect, and then passes the
   * same message again.
   */
  receive(message: Message, nowMicros: number): Effect.Effect<unknown> | undefined
  /** Handles a signal. Signals also arrive during `start` and while the actor waits for its restart. */
  onSignal?(signal: Signal, nowMicros: number): void
  /** Runs after each round of messages. If it returns an effect, the next round starts when the effect completes. */
  afterRound?(): Effect.Effect<unknown> | undefined
  /** Tells the sender that its message will not be handled. Must not throw. */
  reject(message: Message, reason: Rejection): void
  /** Makes the state safe after a defect, and fails the requests that the actor has accepted. */
  onDefect(cause: Cause.Cause<unknown>): void
  /** Runs once, after a defect that is not followed by a restart. */
  onGiveUp?(cause: Cause.Cause<unknown>): Effect.Effect<void>
  /** Describes what the actor's unfinished work is waiting for. Returns undefined if it has no unfinished work. */
  waitsFor?(): string | undefined
  /** Returns how long the oldest unfinished work has waited. Default: the time since the last input. */
  waitingMicros?(): number | undefined
}

/** The sending side of a mailbox. An `Actor` is a recipient of its messages. */
export interface Recipient<Message> {
  readonly tell: (message: Message) => void
}

interface Envelope<Message> {
  readonly message: Message
  readonly sentMicros: number
}

/** Creates an actor from code that runs outside any fiber. The actor's fiber starts with its first message. */
export type Spawn = <Message, Signal = never>(behavior: Behavior<Message, Signal>) => Actor<Message, Signal>

/** The place of an actor in the supervision tree. */
interface Parent {
  readonly fibers: FiberRegistry
  readonly entry: FiberEntry | undefined
  readonly run: (effect: Effect.Effect<unknown, never, Scope.Scope | Observability>) => void
}

const currentParent: Effect.Effect<Parent, never, Scope.Scope | Observability> = Effect.gen(function* () {
  const runFork = Effect.runForkWith(yield* Effect.context<Observability>())
  const scope = yield* Effect.scope
  return { fibers: yield* Fibers, entry: yield* currentEntry, run: (effect) => runFork(Scope.provide(effect, scope)) }
})

const callbackEnd: Effect.Effect<void> = Effect.callback((resume) => afterCallback(() => resume(Effect.void)))

/** During a round that relays signals, the time at which the last input ended. Otherwise undefined. */
const relay: { micros: number | undefined } = { micros: undefined }

export class Actor<Message, Signal = never> implements ActorStatistics {
  /** Returns a function that creates actors in the current scope. An actor without messages costs no fiber. */
  static readonly spawner: Effect.Effect<Spawn, never, Scope.Scope | Observability> = Effect.map(
    currentParent,
    (parent) => (behavior) => new Actor(behavior, parent)
  )

  /** Creates an actor and starts its fiber. The actor stops when the current scope closes. */
  static make<Message, Signal = never>(
    behavior: Behavior<Message, Signal>
  ): Effect.Effect<Actor<Message, Signal>, never, Scope.Scope | Observability> {
    return Effect.map(currentParent, (parent) => {
      const actor = new Actor(behavior, parent)
      actor.#open()
      return actor
    })
  }

  readonly behavior: Behavior<Message, Signal>
  readonly #parent: Parent
  readonly #entry: FiberEntry
  /** An undefined element carries no message. It only wakes the fiber. */
  #mailbox: Queue.Queue<Envelope<Message> | undefined> | undefined
  #fiber: Fiber.Fiber<void> | undefined
  /** The number of messages that are in the mailbox or postponed. */
  #depth = 0
  #postponed: Envelope<Message> | undefined
  /** Ends the wait of the postponed message early. */
  #stopWaiting: Deferred.Deferred<void> | undefined
  /** The effect from `afterRound` that the fiber has yet to run. */
  #roundEffect: Effect.Effect<unknown> | undefined
  /** The defect that the fiber has yet to fail with. */
  #defect: Cause.Cause<unknown> | undefined
  /** The signals that arrived in the middle of the current input. */
  #signals: Array<Signal> | undefined
  /** Whether the behavior is on the call stack. */
  #isHandling = false
  /** Whether the fiber is waiting for the next message. */
  #isParked = false
  #wakesNow = false
  #isStopped = false
  #busyMicros = 0
  #handled = 0
  #lastInputMicros = 0

  private constructor(behavior: Behavior<Message, Signal>, parent: Parent) {
    this.behavior = behavior
    this.#parent = parent
    this.#entry = parent.fibers.start({ name: behavior.name, part: behavior.part, actor: this }, parent.entry)
  }

  get name(): string {
    return this.behavior.name
  }
  get capacity(): number {
    return this.behavior.capacity
  }
  get depth(): number {
    return this.#depth
  }
  get busyMicros(): number {
    return this.#busyMicros
  }
  get handled(): number {
    return this.#handled
  }
  get lastInputMicros(): number {
    return this.#lastInputMicros
  }
  get isStopped(): boolean {
    return this.#isStopped
  }
  /** Whether an input is running, so that a signal would have to wait. */
  get isHandling(): boolean {
    return this.#isHandling
  }
  get isIdle(): boolean {
    return (this.#isParked || this.#mailbox === undefined) && this.#depth === 0 && this.waitsFor() === undefined
  }

  waitsFor(): string | undefined {
    return this.behavior.waitsFor?.()
  }

  waitingMicros(): number | undefined {
    return this.behavior.waitingMicros?.()
  }

  oldestMicros(): number | undefined {
    if (this.#depth === 0) return undefined
    return (this.#postponed ?? Effect.runSync(Queue.peek(this.#mailbox!)))?.sentMicros
  }

  /** Sends a message without waiting for its result. */
  tell(message: Message): void {
    const { behavior } = this
    if (this.#mailbox === undefined && !this.#isStopped) this.#open()
    if (this.#isStopped) return behavior.reject(message, "stopped")
    const sentMicros = monotonicMicros()
    const isIdle = this.#isParked && this.#depth === 0 && !this.#isHandling
    if (isIdle && behavior.wake === "inline") return this.#receiveInline(message, sentMicros)
    if (this.#depth >= behavior.capacity) return behavior.reject(message, "full")
    this.#depth++
    Queue.offerUnsafe(this.#mailbox!, { message, sentMicros })
  }

  /** Like `tell` followed by `flush`, but schedules no wake-up that would find the mailbox empty. */
  tellNow(message: Message): void {
    this.#wakesNow = !this.#isHandling
    this.tell(message)
    // A wake-up was scheduled before.
    if (this.#wakesNow) this.flush()
    this.#wakesNow = false
  }

  /** Sends the message that `make` returns, and waits until `receive` or `reject` completes its reply. */
  ask<A, E = never>(make: (reply: Deferred.Deferred<A, E>) => Message): Effect.Effect<A, E> {
    return Effect.suspend(() => {
      const reply = Deferred.makeUnsafe<A, E>()
      this.tell(make(reply))
      return Deferred.await(reply)
    })
  }

  /** Sends a signal. A stopped actor ignores it. */
  signal(signal: Signal): void {
    if (this.#isStopped) return
    if (this.#isHandling) {
      this.#signals ??= []
      this.#signals.push(signal)
      return
    }
    const relayed = relay.micros
    const startMicros = relayed ?? monotonicMicros()
    // Whatever this signal calls may take long, and must read the clock itself.
    relay.micros = undefined
    this.#isHandling = true
    this.#onSignal(signal, startMicros)
    this.#endInput(startMicros)
    if (relayed !== undefined) relay.micros = this.#lastInputMicros
  }

  /** Wakes the fiber now, instead of at the time that `wake` names. */
  flush(): void {
    if (this.#mailbox !== undefined && !this.#isHandling) Queue.flushUnsafe(this.#mailbox)
  }

  /** Rejects all waiting and later messages, and ends the fiber. */
  stop(): void {
    this.#close()
    if (this.#fiber === undefined) this.#parent.fibers.ended(this.#entry)
    else if (this.#defect === undefined) this.#fiber.interruptUnsafe()
  }

  #close(): void {
    if (this.#isStopped) return
    this.#isStopped = true
    while (this.#depth > 0) {
      const envelope = this.#take()
      if (envelope !== undefined) this.behavior.reject(envelope.message, "stopped")
    }
  }

  #open(): void {
    const { behavior } = this
    // One extra place is for the element that only wakes the fiber.
    this.#mailbox = makeMailbox(behavior.capacity + 1, (wakeFiber) => {
      const wake = this.#wakesNow && !this.#isHandling ? "now" : behavior.wake
      this.#wakesNow = false
      if (wake === "afterPoll") afterNextPoll(wakeFiber)
      else if (wake === "afterCallback" || this.#isHandling) afterCallback(wakeFiber)
      else wakeFiber()
    })
    const policy = {
      restart: behavior.restart,
      onGiveUp: (cause: Cause.Cause<unknown>) => {
        this.#close()
        return behavior.onGiveUp?.(cause) ?? Effect.void
      }
    }
    this.#parent.run(
      Effect.map(superviseEntry(this.#entry, policy, this.#run(this.#mailbox)), (fiber) => {
        this.#fiber = fiber
        fiber.addObserver(() => this.#close())
      })
    )
  }

  #run(mailbox: Queue.Queue<Envelope<Message> | undefined>): Effect.Effect<void, unknown> {
    const park = Queue.peek(mailbox)
    const rounds = Effect.gen({ self: this }, function* (this: Actor<Message, Signal>) {
      while (this.#defect === undefined) {
        if (this.#isStopped) return
        // A signal that ends the fiber's wait resumes the fiber at once, in the middle of that signal.
        if (this.#isHandling) {
          yield* callbackEnd
          continue
        }
        const wait = this.#roundEffect === undefined ? this.#runRound() : undefined
        const roundEffect = this.#roundEffect
        this.#roundEffect = undefined
        if (this.#defect !== undefined || this.#isStopped) continue
        if (roundEffect !== undefined) yield* this.#guarded(roundEffect)
        else if (wait !== undefined) yield* this.#guarded(this.#postponeUntil(wait))
        else {
          this.#isParked = true
          yield* park
          this.#isParked = false
        }
      }
      const cause = this.#defect
      this.#defect = undefined
      this.#roundEffect = undefined
      yield* Effect.failCause(cause)
    })
    const { start } = this.behavior
    if (start === undefined) return rounds
    const starting = Effect.suspend(() => (this.#isHealthy ? this.#guarded(start) : Effect.void))
    return Effect.scoped(Effect.andThen(starting, rounds))
  }

  #guarded<R>(effect: Effect.Effect<unknown, never, R>): Effect.Effect<unknown, never, R> {
    return Effect.catchCause(effect, (cause) => Effect.sync(() => this.#fail(cause)))
  }

  #postponeUntil(wait: Effect.Effect<unknown>): Effect.Effect<unknown> {
    this.#stopWaiting = Deferred.makeUnsafe()
    return Effect.raceFirst(wait, Deferred.await(this.#stopWaiting))
  }

  #take(): Envelope<Message> | undefined {
    let envelope = this.#postponed
    this.#postponed = undefined
    if (envelope === undefined) {
      const taken = Queue.takeUnsafe(this.#mailbox!)
      envelope = taken !== undefined && Exit.isSuccess(taken) ? taken.value : undefined
    }
    if (envelope !== undefined) this.#depth--
    return envelope
  }

  /** Handles the waiting messages. Returns the effect that a postponed message waits for. */
  #runRound(): Effect.Effect<unknown> | undefined {
    const waiting = Queue.sizeUnsafe(this.#mailbox!) + (this.#postponed === undefined ? 0 : 1)
    if (waiting === 0) return undefined
    const nowMicros = monotonicMicros()
    const handledBefore = this.#handled
    const isNested = relay.micros !== undefined
    let wait: Effect.Effect<unknown> | undefined
    relay.micros = this.behavior.relaysSignals === true ? nowMicros : undefined
    this.#isHandling = true
    for (let left = Math.min(waiting, this.behavior.roundMax ?? waiting); left > 0 && this.#isHealthy; left--) {
      const envelope = this.#take()
      wait = envelope && this.#receive(envelope.message, nowMicros)
      if (wait !== undefined) {
        this.#postpone(envelope!)
        break
      }
      this.#deliverSignals()
    }
    if (this.#handled > handledBefore) this.#afterRound()
    this.#endInput(nowMicros)
    relay.micros = isNested ? this.#lastInputMicros : undefined
    return wait
  }

  #postpone(envelope: Envelope<Message>): void {
    if (this.#isStopped) return this.behavior.reject(envelope.message, "stopped")
    this.#postponed = envelope
    this.#depth++
  }

  get #isHealthy(): boolean {
    return this.#defect === undefined && !this.#isStopped
  }

  /** Handles a message in the sender's call. If there is something to wait for, the fiber takes over. */
  #receiveInline(message: Message, sentMicros: number): void {
    this.#isHandling = true
    if (this.#receive(message, sentMicros) === undefined) this.#afterRound()
    else this.#postpone({ message, sentMicros })
    if (this.#roundEffect !== undefined || this.#postponed !== undefined) this.#wakeFiber()
    this.#endInput(sentMicros)
  }

  #receive(message: Message, nowMicros: number): Effect.Effect<unknown> | undefined {
    try {
      const wait = this.behavior.receive(message, nowMicros)
      if (wait === undefined) this.#handled++
      return wait
    } catch (defect) {
      this.#fail(Cause.die(defect))
      this.behavior.reject(message, "defect")
      return undefined
    }
  }

  #afterRound(): void {
    if (this.behavior.afterRound === undefined || !this.#isHealthy) return
    try {
      this.#roundEffect = this.behavior.afterRound()
    } catch (defect) {
      this.#fail(Cause.die(defect))
    }
  }

  #onSignal(signal: Signal, nowMicros: number): void {
    try {
      this.behavior.onSignal?.(signal, nowMicros)
      this.#handled++
    } catch (defect) {
      this.#fail(Cause.die(defect))
    }
  }

  #deliverSignals(): void {
    for (let signals = this.#signals; signals !== undefined; signals = this.#signals) {
      this.#signals = undefined
      for (const signal of signals) if (!this.#isStopped) this.#onSignal(signal, monotonicMicros())
    }
  }

  #endInput(startMicros: number): void {
    this.#deliverSignals()
    this.#isHandling = false
    this.#lastInputMicros = monotonicMicros()
    this.#busyMicros += this.#lastInputMicros - startMicros
  }

  /** Applies the first step of the defect policy, and lets the fiber fail. */
  #fail(cause: Cause.Cause<unknown>): void {
    this.#defect ??= cause
    try {
      this.behavior.onDefect(cause)
    } catch (defect) {
      // `onDefect` works on broken state, and calls the waiters, one of which may have caused the first defect.
      this.#defect = Cause.combine(this.#defect, Cause.die(defect))
    }
    if (this.behavior.restart === "never") this.#close()
    // The fiber must not run in the middle of an input.
    afterCallback(() => {
      if (this.#mailbox === undefined) this.#open()
      else if (this.#stopWaiting !== undefined) Deferred.doneUnsafe(this.#stopWaiting, Exit.void)
    })
    this.#wakeFiber()
  }

  #wakeFiber(): void {
    if (!this.#isParked) return
    this.#isParked = false
    Queue.offerUnsafe(this.#mailbox!, undefined)
  }
}
