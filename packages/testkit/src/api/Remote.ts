/** `connectBroker`: the kit's calls for a test broker in another process. The client is loaded on the first connect. */

