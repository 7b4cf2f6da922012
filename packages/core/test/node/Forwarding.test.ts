import type { Command } from "@chronik-effect/core/metadata/Command.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { Forwarding, type ForwardingHost, type WriteCallback } from "@chronik-effect/core/node/Forwarding.ts"
import { expect, it } from "vitest"

it("a leader appends a resent write once while it is committing it, and again after a failure", () => {
  const [appended, sent] = [[] as Array<WriteCallback>, [] as Array<unknown>]
  const host = { send: (to: number, message: object) => void sent.push({ to, ...message }) }
  const leader = new Forwarding(
    host as ForwardingHost<never>,
    { firstId: 1, retryMs: 25, responseMs: 400, writesMax: 10 },
    { leads: () => true, leader: () => undefined, writeHere: (_, ended) => appended.push(ended), whenApplied: () => {} }
  )
  const forward = (from: number, id: number) =>
    leader.receive(from, { _tag: "ForwardWrite", id, command: { commandId: `${from}.1.${id}` } as Command })
  for (let copy = 0; copy < 40; copy++) forward(2, 7)
  expect(appended).toHaveLength(1)
  forward(3, 7)
  forward(2, 8)
  expect(appended).toHaveLength(3)
  appended[0]!(ErrorCode.NOT_CONTROLLER, null, -1)
  expect(sent).toMatchObject([{ to: 2, _tag: "ForwardAnswer", id: 7, errorCode: ErrorCode.NOT_CONTROLLER }])
  forward(2, 7)
  expect(appended).toHaveLength(4)
})
