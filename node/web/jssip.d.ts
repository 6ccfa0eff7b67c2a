// The part of JsSIP's API that the softphone uses.

export interface Session {
  connection?: RTCPeerConnection;
  remote_identity: { display_name?: string; uri: { user: string } };
  isEstablished(): boolean;
  isEnded(): boolean;
  sendRequest(method: string, options: { eventHandlers: Record<string, () => void> }): void;
  isMuted(): { audio: boolean };
  mute(): void;
  unmute(): void;
  answer(options: { mediaStream: MediaStream; pcConfig: RTCConfiguration }): void;
  terminate(options?: { status_code: number }): void;
  sendDTMF(digits: string, options: { transportType: 'RFC2833' }): void;
  on(name: 'peerconnection', handler: (event: { peerconnection: RTCPeerConnection }) => void): void;
  on(name: 'icecandidate', handler: (event: { ready(): void }) => void): void;
  on(name: 'ended' | 'failed', handler: (event: Ending) => void): void;
  on(name: 'replaces', handler: (event: Replacement) => void): void;
  on(name: 'accepted', handler: () => void): void;
}

export interface SipRequest {
  ruri: { constructor: { parse(text: string): object } };
  call_id: string;
  to_tag: string;
  getHeader(name: string): string | undefined;
  setHeader(name: string, value: string): void;
  parseHeader(name: 'Contact'): { uri: object };
}

export interface Replacement {
  accept(): void;
  reject(): void;
}

export interface Ending {
  cause: string;
  message?: { status_code?: number } | null;
}

export interface Invitation {
  originator: string;
  session: Session;
  request: SipRequest;
}

export interface UserAgent {
  transport: { disconnect(): void };
  contact: { uri: object };
  configuration: { instance_id: string };
  call(target: string, options: { mediaStream: MediaStream; pcConfig: RTCConfiguration }): Session;
  start(): void;
  stop(): void;
  register(): void;
  isConnected(): boolean;
  isRegistered(): boolean;
  set(name: string, value: string): void;
  on(name: 'newRTCSession', handler: (event: Invitation) => void): void;
  on(name: 'connected' | 'disconnected' | 'registered' | 'unregistered' | 'registrationFailed', handler: () => void): void;
}

declare const JsSIP: {
  UA: new (configuration: object) => UserAgent;
};
export default JsSIP;
