/**
 * A principal: the identity behind a request. It has a type and a name, written as in Kafka: `User:alice`.
 *
 * This is plain data. The listener handles authentication (`server/security`), and the authorizer handles permissions.
 */
import * as Result from "effect/Result"

export interface Principal {
  /**
   * `User` for a client, and `Node` for a cluster node. The owner of a delegation token can have any type except
   * `Node`.
   */
  readonly type: string
  readonly name: string
  /** Whether the client authenticated with a delegation token. Such a client cannot manage or describe tokens. */
  readonly token: boolean
}

export const USER = "User"

/** The principal type of cluster nodes. A client never gets this type. */
export const NODE = "Node"

export const userPrincipal = (name: string): Principal => ({ type: USER, name, token: false })

/** The principal of every client on a listener without authentication. */
export const anonymous: Principal = userPrincipal("ANONYMOUS")

export const principalText = ({ type, name }: Principal): string => `${type}:${name}`

/** Parses `User:alice`. The name can contain colons, and neither part can be empty. */
export const parsePrincipal = (text: string): Result.Result<Principal, string> => {
  const colon = text.indexOf(":")
  return colon > 0 && colon < text.length - 1
    ? Result.succeed({ type: text.slice(0, colon), name: text.slice(colon + 1), token: false })
    : Result.fail(`'${text}' is not a valid principal. It needs a type and a name, such as User:alice.`)
}

/** Whether two principals are the same for authorization. The authentication method is ignored. */
export const samePrincipal = (a: Principal, b: Principal): boolean => a.type === b.type && a.name === b.name

/**
 * Returns a node's principal. No client can authenticate as this principal, and the authorizer allows it to do
 * everything.
 */
export const nodePrincipal = (nodeId: number): Principal => ({ type: NODE, name: String(nodeId), token: false })
