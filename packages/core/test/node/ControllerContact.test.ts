import { describe, expect, it } from "vitest"
import { ControllerContact } from "../../src/node/ControllerContact.ts"

const SESSION_MS = 600
const DOUBT_MS = 200

/** In contact at 1,000 ms, with metadata up to offset 50. */
const inTouch = (): ControllerContact => {
  const contact = new ControllerContact(SESSION_MS, DOUBT_MS, 0)
  contact.onResponse(1_000, 1_000, 50)
  return contact
}

describe("a node's contact with the controller", () => {
  it("starts with the first response, once the metadata has caught up", () => {
    const contact = new ControllerContact(SESSION_MS, DOUBT_MS, 0)
    expect(contact.isLost(0, 100)).toBe(true)
    contact.onResponse(10, 5, 50)
    expect(contact.isLost(10, 49)).toBe(true)
    expect(contact.isLost(10, 50)).toBe(false)
  })

  it("is lost one session timeout after the last request that got a response", () => {
    const contact = inTouch()
    expect(contact.isLost(1_000 + SESSION_MS, 50)).toBe(false)
    expect(contact.isLost(1_001 + SESSION_MS, 50)).toBe(true)
  })

  it("is uncertain as soon as other nodes may have taken over leadership", () => {
    const contact = inTouch()
    expect(contact.isDoubtful(1_000 + DOUBT_MS, 50)).toBe(false)
    expect(contact.isDoubtful(1_001 + DOUBT_MS, 50)).toBe(true)
    // Reconnected, but still without the decisions that it missed.
    contact.onResponse(9_000, 8_990, 70)
    expect(contact.isDoubtful(9_000, 50)).toBe(true)
    expect(contact.isDoubtful(9_000, 70)).toBe(false)
  })

  it("is not renewed by a response that was queued during a stall", () => {
    const contact = inTouch()
    contact.onResponse(41_000, 1_100, 50)
    expect(contact.isLost(41_000, 50)).toBe(true)
  })

  it("is restored once the node has the decisions that it missed", () => {
    const contact = inTouch()
    contact.onResponse(9_000, 8_990, 70)
    expect(contact.isLost(9_000, 50)).toBe(true)
    expect(contact.isLost(9_000, 70)).toBe(false)
  })

  it("does not wait for each new entry while it lasts", () => {
    const contact = inTouch()
    contact.onResponse(1_100, 1_100, 60)
    expect(contact.isLost(1_100, 50)).toBe(false)
  })
})
