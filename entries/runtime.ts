// The entry for every process, including clients: clock, bytes, randomness and a dialer. It loads neither lmdb, pino
// nor the WebSocket server.
export { Credentials, nodeBytes, nodeText, systemClock } from '@coppice/runtime'
export type {
  AuthMode,
  CertificateName,
  Channel,
  ChannelOwner,
  Dial,
  NewCredentials,
  Transport,
} from '@coppice/runtime'
