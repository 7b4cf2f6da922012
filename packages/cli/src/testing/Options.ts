/** The options of a test broker. */
import type { EmbeddedOptions } from "../embedding/Options.ts"

export interface BrokerOptions extends EmbeddedOptions {}
