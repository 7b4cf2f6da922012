/**
 * Tracks whether this node is in contact with the controller (rule 25). A node that is out of contact accepts no
 * records, because other nodes may have taken over its partitions.
 *
 * A heartbeat response proves contact only as of when the *request* was sent, because a node that was paused finds old
 * responses in its sockets. A node that regains contact has also missed metadata changes, so it counts as in contact
 * only once its metadata reaches the controller's offset.
 *
 * Other nodes may take over before the session expires (see `isDoubtful`). The controller fences a node early if it
 * loses the node's connection. No data is lost, because the old leader no
 * longer has a quorum. But from then on, the old leader may be unaware of requests that its clients sent to the new
 * leader.
 */
export class ControllerContact {
  readonly #sessionMs: number
  readonly #doubtMs: number
  #provenMs: number
  #extensionMs = 0
  /** The end offset of the metadata that was missed while out of contact. */
  #missedEnd = 0

  /** `doubtMs` is the shortest time after this node's last heartbeat at which another node can take over. */
  constructor(sessionMs: number, doubtMs: number, nowMs: number) {
    this.#sessionMs = sessionMs
    this.#doubtMs = doubtMs
    this.#provenMs = nowMs - 2 * sessionMs
  }

  /**
   * Records a response to the heartbeat sent at `sentMs`. `metadataOffset` is the controller's applied offset, and
   * `extensionMs` is the time that it has added to this session. Do not call this while the node is fenced.
   */
  onResponse(nowMs: number, sentMs: number, metadataOffset: number, extensionMs = 0): void {
    if (sentMs <= this.#provenMs) return
    if (this.#isSessionExpired(nowMs)) this.#missedEnd = metadataOffset
    this.#provenMs = sentMs
    this.#extensionMs = extensionMs
  }

  isLost(nowMs: number, appliedOffset: number): boolean {
    return this.#isSessionExpired(nowMs) || appliedOffset < this.#missedEnd
  }

  /** Returns whether another node may have taken over by now. */
  isDoubtful(nowMs: number, appliedOffset: number): boolean {
    return nowMs - this.#provenMs > this.#doubtMs || this.isLost(nowMs, appliedOffset)
  }

  #isSessionExpired(nowMs: number): boolean {
    return nowMs - this.#provenMs > this.#sessionMs + this.#extensionMs
  }
}
