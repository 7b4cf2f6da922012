/** A node's side of an election. The controller asks its replicas to reject older leader epochs, and to report their log positions. */
import type { PartitionReport, PromiseRequest, PromiseResponse } from "../controller/Messages.ts"
import type { MetadataImage } from "../metadata/MetadataImage.ts"
import type { NodeHost } from "./NodeHost.ts"
import type { OwnDisk } from "./OwnDisk.ts"

interface Ports {
  readonly image: () => MetadataImage
  readonly replicas: {
    readonly leads: (topicId: string, partition: number) => boolean
    readonly promise: (
      topicId: string,
      partition: number,
      epoch: number,
      reply: (response: PromiseResponse["answer"]) => void
    ) => boolean
  }
}

interface WaitingPromise {
  readonly from: number
  readonly request: PromiseRequest
  readonly expiresMs: number
}

const WAITING_MAX = 64

export class PromiseRequests {
  readonly #host: NodeHost
  readonly #waitMs: number
  readonly #disk: OwnDisk
  readonly #ports: Ports
  #waiting: Array<WaitingPromise> = []
  readonly #responses = new Map<number, Array<PromiseResponse>>()

  constructor(host: NodeHost, waitMs: number, disk: OwnDisk, ports: Ports) {
    this.#host = host
    this.#waitMs = waitMs
    this.#disk = disk
    this.#ports = ports
  }

  get hasResponses(): boolean {
    return this.#responses.size > 0
  }

  /** Sends one message per controller. Returns whether there was any. */
  sendResponses(): boolean {
    if (this.#responses.size === 0) return false
    for (const [to, answers] of this.#responses) this.#host.send(to, { _tag: "Promised", answers })
    this.#responses.clear()
    return true
  }

  onImageAdvanced(image: MetadataImage): void {
    if (this.#waiting.length === 0) return
    const ready = this.#waiting.filter(({ request }) => request.metadataOffset <= image.offset)
    this.#waiting = this.#waiting.filter(({ request }) => request.metadataOffset > image.offset)
    for (const { from, request } of ready) this.#makePromises(from, request)
  }

  /**
   * Handles a promise request. The node promises only once it has applied all the metadata that the controller had
   * (rule 11).
   */
  receive(from: number, request: PromiseRequest): void {
    if (request.metadataOffset <= this.#ports.image().offset) return this.#makePromises(from, request)
    this.#host.cover("promise waits for metadata")
    if (this.#disk.problem !== undefined) for (const one of request.partitions) this.resign(one, one.epoch)
    const expiresMs = this.#host.nowMs() + this.#waitMs
    if (this.#waiting.length < WAITING_MAX) this.#waiting.push({ from, request, expiresMs })
  }

  /**
   * Gives up leadership of a partition by promising a higher epoch, which takes effect before the promise is durable.
   * This is always safe, because no election counts this promise.
   */
  resign({ topicId, partition }: Pick<PartitionReport, "topicId" | "partition">, epoch: number): void {
    const { replicas } = this.#ports
    if (replicas.leads(topicId, partition)) replicas.promise(topicId, partition, epoch, () => {})
  }

  #makePromises(from: number, { partitions }: PromiseRequest): void {
    for (const { topicId, partition, epoch } of partitions) {
      const reply = (response: PromiseResponse["answer"]) => this.#respond(from, topicId, partition, epoch, response)
      if (!this.#ports.replicas.promise(topicId, partition, epoch, reply)) reply({ _tag: "NotHosted" })
    }
  }

  #respond(to: number, topicId: string, partition: number, epoch: number, response: PromiseResponse["answer"]): void {
    this.#responses
      .getOrInsert(to, [])
      .push({ topicId, partition, epoch, directoryId: this.#host.directoryId, answer: response })
  }

  expire(nowMs: number): void {
    for (const { from, request } of this.#waiting.filter(({ expiresMs }) => expiresMs <= nowMs)) {
      for (const { topicId, partition, epoch } of request.partitions) {
        this.#respond(from, topicId, partition, epoch, { _tag: "NotYet" })
      }
    }
    this.#waiting = this.#waiting.filter(({ expiresMs }) => expiresMs > nowMs)
  }

  nextDeadline(): number {
    return this.#waiting.reduce((next, { expiresMs }) => Math.min(next, expiresMs), Number.POSITIVE_INFINITY)
  }
}
