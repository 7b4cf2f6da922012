/**
 * Pauses a node, as SIGSTOP would. Its timers do not fire, and it accepts, reads and writes nothing on its Kafka port,
 * although the connections stay open. Time goes on, so the node finds its deadlines expired when it resumes.
 */

import type { FeedEvents, Listening, NetSocket } from "@chronik-effect/server/io/net/Net.ts"
import { type Clock, Effect, Latch } from "effect"

export class Suspension {
  readonly #running = Latch.makeUnsafe(true)
  /** What the node did after it was paused. Its work in progress limits this, because it gets no more input. */
  #deferred: Array<() => void> | undefined = undefined
  /** One function per open socket, which starts or stops its reading. */
  readonly #sockets = new Set<() => void>()

  get isPaused(): boolean {
    return this.#deferred !== undefined
  }

  pause(): void {
    this.#deferred ??= []
    this.#running.closeUnsafe()
    for (const update of this.#sockets) update()
  }

  resume(): void {
    const deferred = this.#deferred ?? []
    this.#deferred = undefined
    for (const action of deferred) action()
    for (const update of this.#sockets) update()
    this.#running.openUnsafe()
  }

  #whenRunning(action: () => void): void {
    if (this.#deferred === undefined) action()
    else this.#deferred.push(action)
  }

  clockOf(clock: Clock.Clock): Clock.Clock {
    return {
      currentTimeMillisUnsafe: () => clock.currentTimeMillisUnsafe(),
      currentTimeMillis: clock.currentTimeMillis,
      currentTimeNanosUnsafe: () => clock.currentTimeNanosUnsafe(),
      currentTimeNanos: clock.currentTimeNanos,
      monotonicTimeNanosUnsafe: () => clock.monotonicTimeNanosUnsafe(),
      monotonicTimeNanos: clock.monotonicTimeNanos,
      sleep: (duration) => Effect.andThen(clock.sleep(duration), this.#running.await)
    }
  }

  portOf(port: Listening): Listening {
    return {
      ...port,
      accept: (onSocket, onFailure) =>
        port.accept((socket) => {
          this.#whenRunning(() => {
            if (socket.isDestroyed !== true) onSocket(this.#socketOf(socket))
          })
        }, onFailure)
    }
  }

  #socketOf(socket: NetSocket): NetSocket {
    let wantsToRead = true
    const update = (): void => (wantsToRead && !this.isPaused ? socket.resumeReading() : socket.pauseReading())
    const setReading = (wanted: boolean) => (): void => {
      wantsToRead = wanted
      update()
    }
    const later = (action: () => void) => (): void => this.#whenRunning(action)
    const start = (events: FeedEvents): void => {
      this.#sockets.add(update)
      socket.start({
        target: events.target,
        onRead: (count) => {
          const wantsMore = events.onRead(count)
          wantsToRead &&= wantsMore
          return wantsMore
        },
        onEnd: later(events.onEnd),
        onClose: later(() => {
          this.#sockets.delete(update)
          events.onClose()
        })
      })
    }
    const writeAll = (chunks: ReadonlyArray<Uint8Array>): void => {
      // The node may reuse its buffers before it resumes.
      const kept = this.isPaused ? chunks.map((chunk) => new Uint8Array(chunk)) : chunks
      this.#whenRunning(() => socket.writeAll(kept))
    }
    return {
      remoteAddress: socket.remoteAddress,
      remotePort: socket.remotePort,
      get unsentBytes() {
        return socket.unsentBytes
      },
      detach: () => socket.detach(),
      start,
      write: (bytes) => (this.isPaused ? writeAll([bytes]) : socket.write(bytes)),
      writeAll,
      whenSent: (callback) => this.#whenRunning(() => socket.whenSent(callback)),
      pauseReading: setReading(false),
      resumeReading: setReading(true),
      endWriting: later(() => socket.endWriting()),
      destroy: later(() => socket.destroy())
    }
  }
}
