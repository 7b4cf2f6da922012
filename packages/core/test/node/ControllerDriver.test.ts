import { describe, expect, it } from "vitest"
import { Prng } from "../../src/base/Prng.ts"
import { defaultControllerOptions } from "../../src/controller/ControllerOptions.ts"
import type { RegisterNode } from "../../src/metadata/Command.ts"
import { emptyImage } from "../../src/metadata/MetadataImage.ts"
import { replay } from "../../src/metadata/Replay.ts"
import { ControllerDriver } from "../../src/node/ControllerDriver.ts"
import type { ControlMessage } from "../../src/peer/PeerMessage.ts"

const SESSION_MS = 600
const SELF = { node: 1, directoryId: "d1" }
const REGISTRATION = { endpoints: [], rack: null }
const REGISTER: RegisterNode = { _tag: "RegisterNode", nodeId: 1, incarnation: 7, directoryId: "d1", ...REGISTRATION }

/** A node that leads the metadata log, with a loopback network. */
const makeLeader = () => {
  const world = { nowMs: 1_000, confirmedMs: 1_000, image: replay(emptyImage("c"), REGISTER, 0).image }
  const told: Array<ControlMessage> = []
  const host = {
    ...SELF,
    incarnation: 7,
    nowMs: () => world.nowMs,
    send: (_: number, message: ControlMessage) => void told.push(message),
    cover: () => {}
  }
  const options = { heartbeatMs: 100, sessionMs: SESSION_MS, disconnectedMs: 200, promiseWaitMs: 200, firstId: 0 }
  const driver = new ControllerDriver(host, options, defaultControllerOptions, new Prng(1), {
    leads: () => true,
    leader: () => SELF,
    term: () => 1,
    confirmedMs: () => world.confirmedMs,
    image: () => world.image,
    proposeHere: (command, ended) => {
      const { image, delta, result } = replay(world.image, command, world.image.offset)
      world.image = image
      driver.applied(image, delta)
      ended(0, result)
    },
    propose: () => {},
    changeQuorum: () => {},
    onDiscoveryMessage: () => {},
    replicas: {
      hasUrgentReports: false,
      reports: () => [],
      reportAll: () => {},
      leads: () => false,
      promise: () => false,
      transfer: () => {}
    },
    registration: REGISTRATION
  })
  driver.termOpened(world.image)
  /** Advances time and delivers the node's messages to itself. */
  const pass = (ms: number) => {
    world.nowMs += ms
    driver.tick()
    while (driver.pump() || told.length > 0) {
      for (const message of told.splice(0)) driver.receive(1, message as Parameters<ControllerDriver["receive"]>[1])
    }
  }
  return { world, driver, pass }
}

describe("a controller's own node", () => {
  it("is in contact with it as long as a majority follows", () => {
    const { world, driver, pass } = makeLeader()
    pass(0)
    pass(100)
    expect(driver.lostController).toBe(false)
    for (let i = 0; i < 20; i++) {
      world.confirmedMs = world.nowMs
      pass(100)
    }
    expect(driver.lostController).toBe(false)
  })

  it("does not trust itself after a stall, because another controller may have been elected", () => {
    const { world, driver, pass } = makeLeader()
    pass(0)
    pass(100)
    pass(20_000)
    pass(100)
    expect(driver.lostController).toBe(true)
    world.confirmedMs = world.nowMs
    pass(100)
    expect(driver.lostController).toBe(false)
  })
})
