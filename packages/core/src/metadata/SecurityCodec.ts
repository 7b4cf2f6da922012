/**
 * The encoding of ACLs, SCRAM credentials and delegation tokens in commands and snapshots. Field positions are never
 * reused or reordered.
 */
import { unreachable } from "../base/Assert.ts"
import type { Acl } from "../security/Acl.ts"
import type { DelegationToken, ScramCredential, ScramMechanism } from "../security/Credentials.ts"
import type { AlterScramCredentials, SecurityCommand } from "./Command.ts"
import type { Row } from "./Row.ts"

export const securityFields = (command: SecurityCommand): ReadonlyArray<unknown> => {
  switch (command._tag) {
    case "CreateAcls":
    case "DeleteAcls":
      return [command.acls.map(packAcl)]
    case "AlterScramCredentials":
      return [
        command.user,
        command.changes.map(({ mechanism, credential }) => [
          mechanism,
          credential === null ? null : packScram(credential)
        ])
      ]
    case "PutDelegationToken":
      return [packToken(command.token)]
    case "RemoveDelegationTokens":
      return [command.tokenIds]
    default:
      return unreachable(command)
  }
}

export const packAcl = (acl: Acl): ReadonlyArray<unknown> => [
  acl.resourceType,
  acl.patternType,
  acl.resourceName,
  acl.principal,
  acl.host,
  acl.operation,
  acl.permission
]

export const aclOf = (row: Row): Acl => ({
  resourceType: row.number(),
  patternType: row.number(),
  resourceName: row.string(),
  principal: row.string(),
  host: row.string(),
  operation: row.number(),
  permission: row.number()
})

export const packScram = (credential: ScramCredential): ReadonlyArray<unknown> => [
  credential.salt,
  credential.storedKey,
  credential.serverKey,
  credential.iterations
]

export const scramOf = (row: Row): ScramCredential => ({
  salt: row.bytes(),
  storedKey: row.bytes(),
  serverKey: row.bytes(),
  iterations: row.number()
})

export const scramChangeOf = (row: Row): AlterScramCredentials["changes"][number] => ({
  mechanism: row.number() as ScramMechanism,
  credential: row.nullable(() => row.struct(scramOf))
})

export const packToken = (token: DelegationToken): ReadonlyArray<unknown> => [
  token.tokenId,
  token.owner,
  token.requester,
  token.renewers,
  token.issuedMs,
  token.maxMs,
  token.expiresMs
]

export const tokenOf = (row: Row): DelegationToken => ({
  tokenId: row.string(),
  owner: row.string(),
  requester: row.string(),
  renewers: row.strings(),
  issuedMs: row.number(),
  maxMs: row.number(),
  expiresMs: row.number()
})
