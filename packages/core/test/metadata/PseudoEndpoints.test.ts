/** Lists that no release writes, but that all must read alike. `RegistrationCodec.test.ts` pins the bytes. */
import { expect, it } from "vitest"
import { fromPseudoEndpoints } from "../../src/metadata/PseudoEndpoints.ts"
import type { EndpointImage, NodeDetails } from "../../src/model/Registration.ts"

const at = (listener: string, host = "", port = 0): EndpointImage => ({ listener, host, port, securityProtocol: "SSL" })
const NONE = { endpoints: [], runsRegistry: false, hasArchive: false, acceptedLoss: [], formerDirectories: [] }

it.each<[string, ReadonlyArray<EndpointImage>, NodeDetails]>([
  ["no details", [], {}],
  ["the first of two levels", [at("chronik-commands", "", 2), at("chronik-commands", "", 6)], { commandLevel: 2 }],
  ["an unknown disk problem as none", [at("chronik-disk", "hot"), at("chronik-disk", "full")], {}],
  ["an unknown kind of directory as durable", [at("chronik-directory")], { directoryKind: "durable" }],
  [
    "every accepted loss, in any position",
    [at("chronik-accepted-loss", "a b:1"), at("chronik-archive"), at("chronik-accepted-loss", "c")],
    { acceptedLoss: ["a", "b:1", "c"], hasArchive: true }
  ],
  [
    "an incomplete former directory",
    [at("chronik-former-directory", "d 7")],
    { formerDirectories: [{ directoryId: "d", incarnation: 7, registeredAt: Number.NaN, lastCopies: [] }] }
  ]
])("reads %s", (_, endpoints, details) => {
  const read = fromPseudoEndpoints(endpoints)
  expect(read).toEqual({ ...NONE, ...details })
})

it("preserves an unknown name, and a user's listener with a similar name", () => {
  const endpoints = [at("CHRONIK-DISK", "full"), at("chronik-unknown")]
  expect(fromPseudoEndpoints(endpoints)).toEqual({ ...NONE, endpoints })
})
