/**
 * Replay of changes to ACLs, SCRAM credentials and delegation tokens. The requests were validated before they were
 * proposed.
 */
import { HashMap, Option } from "effect"
import { ErrorCode } from "../model/ErrorCode.ts"
import { type Acl, aclKey } from "../security/Acl.ts"
import type {
  AlterScramCredentials,
  CreateAcls,
  DeleteAcls,
  PutDelegationToken,
  RemoveDelegationTokens
} from "./Command.ts"
import { EMPTY_DELTA } from "./MetadataDelta.ts"
import type { MetadataImage } from "./MetadataImage.ts"
import { APPLIED, type Outcome, rejected } from "./Outcome.ts"

export const createAcls = (image: MetadataImage, command: CreateAcls): Outcome => {
  const aclsAdded: Array<Acl> = []
  let { acls } = image
  for (const acl of command.acls) {
    const key = aclKey(acl)
    if (HashMap.has(acls, key)) continue
    acls = HashMap.set(acls, key, acl)
    aclsAdded.push(acl)
  }
  return { fields: { acls }, delta: { ...EMPTY_DELTA, aclsAdded }, result: APPLIED }
}

export const deleteAcls = (image: MetadataImage, command: DeleteAcls): Outcome => {
  const aclsRemoved: Array<Acl> = []
  let { acls } = image
  for (const acl of command.acls) {
    const key = aclKey(acl)
    if (!HashMap.has(acls, key)) continue
    acls = HashMap.remove(acls, key)
    aclsRemoved.push(acl)
  }
  return { fields: { acls }, delta: { ...EMPTY_DELTA, aclsRemoved }, result: APPLIED }
}

export const alterScramCredentials = (image: MetadataImage, { user, changes }: AlterScramCredentials): Outcome => {
  const credentials = new Map(Option.getOrUndefined(HashMap.get(image.scramUsers, user)))
  for (const { mechanism, credential } of changes) {
    if (credential !== null) credentials.set(mechanism, credential)
    else if (!credentials.delete(mechanism)) {
      return rejected(ErrorCode.RESOURCE_NOT_FOUND, "Attempt to delete a user credential that does not exist")
    }
  }
  const scramUsers =
    credentials.size === 0 ? HashMap.remove(image.scramUsers, user) : HashMap.set(image.scramUsers, user, credentials)
  return { fields: { scramUsers }, delta: EMPTY_DELTA, result: APPLIED }
}

export const putDelegationToken = (image: MetadataImage, { token }: PutDelegationToken): Outcome => ({
  fields: { delegationTokens: HashMap.set(image.delegationTokens, token.tokenId, token) },
  delta: EMPTY_DELTA,
  result: APPLIED
})

export const removeDelegationTokens = (image: MetadataImage, { tokenIds }: RemoveDelegationTokens): Outcome => ({
  fields: { delegationTokens: tokenIds.reduce((tokens, id) => HashMap.remove(tokens, id), image.delegationTokens) },
  delta: EMPTY_DELTA,
  result: APPLIED
})
