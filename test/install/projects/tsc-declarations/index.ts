// The declaration of this file must name the types of an entry point that it does not import.
import { withBroker } from "chronik-effect/testing/jest"

export const fixtures = { withBroker }
