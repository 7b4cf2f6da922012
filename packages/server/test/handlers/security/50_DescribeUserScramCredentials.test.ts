import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { ScramMechanism } from "@chronik-effect/core/security/Credentials.ts"
import { describe, expect, it } from "@effect/vitest"
import { Effect } from "effect"
import { make } from "../../../src/handlers/security/50_DescribeUserScramCredentials.ts"
import { make as makeAlter } from "../../../src/handlers/security/51_AlterUserScramCredentials.ts"
import { ask, onCluster } from "../ClusterHarness.ts"

const { SCRAM_SHA_256, SCRAM_SHA_512 } = ScramMechanism

/** RFC 7677's example: the password "pencil" with this salt. */
const RFC = {
  name: "user",
  mechanism: SCRAM_SHA_256,
  iterations: 4096,
  salt: Buffer.from("W22ZaJ0SNY7soEsUEjb6gQ==", "base64"),
  saltedPassword: Buffer.from("xKSVEDI6tPlSysH6mUQZOeeOp01r6B3fcJbodRPcYV0=", "base64")
}

describe("the SCRAM credentials of users", () => {
  it.effect("do not exist until they are set", () =>
    onCluster({}, () =>
      Effect.gen(function* () {
        const handler = yield* make
        for (const users of [null, []]) {
          expect(yield* ask(handler, 0, { users })).toMatchObject({ errorCode: ErrorCode.NONE, results: [] })
        }
        const named = yield* ask(handler, 0, { users: [{ name: "alice" }, { name: "bob" }, { name: "bob" }] })
        expect(named.results).toMatchObject([
          { user: "alice", errorCode: ErrorCode.RESOURCE_NOT_FOUND, credentialInfos: [] },
          { user: "bob", errorCode: ErrorCode.DUPLICATE_RESOURCE, credentialInfos: [] }
        ])
        const users = Array.from({ length: 10_001 }, (_, n) => ({ name: `u${n}` }))
        expect(yield* ask(handler, 0, { users })).toMatchObject({ errorCode: ErrorCode.INVALID_REQUEST, results: [] })
      })
    )
  )

  it.effect("are stored as keys derived from the password, shown without secrets, and removed", () =>
    onCluster({}, ({ store }) =>
      Effect.gen(function* () {
        const [show, alter] = [yield* make, yield* makeAlter]
        const made = yield* ask(alter, 0, { deletions: [], upsertions: [RFC, { ...RFC, name: "bob", mechanism: 2 }] })
        expect(made.results).toMatchObject([
          { user: "user", errorCode: 0 },
          { user: "bob", errorCode: 0 }
        ])
        const kept = store.image().scramCredentials("user", SCRAM_SHA_256)!
        expect(Buffer.from(kept.storedKey).toString("base64")).toBe("WG5d8oPm3OtcPnkdi4Uo7BkeZkBFzpcXkuLmtbsT4qY=")
        expect(Buffer.from(kept.serverKey).toString("base64")).toBe("wfPLwcE6nTWhTAmQ7tl2KeoiWGPlZqQxSrmfPwDl2dU=")
        expect(kept).toMatchObject({ iterations: 4096, salt: Uint8Array.from(RFC.salt) })
        expect((yield* ask(show, 0, { users: null })).results).toMatchObject([
          { user: "bob", errorCode: 0, credentialInfos: [{ mechanism: SCRAM_SHA_512, iterations: 4096 }] },
          { user: "user", errorCode: 0, credentialInfos: [{ mechanism: SCRAM_SHA_256, iterations: 4096 }] }
        ])
        const gone = yield* ask(alter, 0, { deletions: [{ name: "user", mechanism: 1 }], upsertions: [] })
        expect(gone.results).toMatchObject([{ user: "user", errorCode: 0 }])
        expect(store.image().scramCredentials("user", SCRAM_SHA_256)).toBeUndefined()
      })
    )
  )

  it.effect("are rejected one by one, each for its reason", () =>
    onCluster({}, () =>
      Effect.gen(function* () {
        const { results } = yield* ask(yield* makeAlter, 0, {
          deletions: [
            { name: "nobody", mechanism: 1 },
            { name: "twice", mechanism: 1 }
          ],
          upsertions: [
            { ...RFC, name: "twice" },
            { ...RFC, name: "" },
            { ...RFC, name: "few", iterations: 4095 },
            { ...RFC, name: "many", iterations: 16_385 },
            { ...RFC, name: "what", mechanism: 9 },
            { ...RFC, name: "well" },
            { ...RFC, name: "well", mechanism: 2 }
          ]
        })
        expect(Object.fromEntries(results.map(({ user, errorCode }) => [user, errorCode]))).toEqual({
          nobody: ErrorCode.RESOURCE_NOT_FOUND,
          twice: ErrorCode.DUPLICATE_RESOURCE,
          "": ErrorCode.UNACCEPTABLE_CREDENTIAL,
          few: ErrorCode.UNACCEPTABLE_CREDENTIAL,
          many: ErrorCode.UNACCEPTABLE_CREDENTIAL,
          what: ErrorCode.UNSUPPORTED_SASL_MECHANISM,
          well: ErrorCode.NONE
        })
      })
    )
  )
})
