// The types of /agent/embed.js.

/** The agent's part in a call. Number masking applies as on the agent's screen. */
export interface Call {
  /** The call ID of the REST API and the CDR. */
  id: string;
  direction: 'inbound' | 'outbound';
  /** The other party, in E.164 form if it is external. */
  number: string;
  queue: string | null;
  customer: { id: string; name: string } | null;
  /** Call data, from the IVR or from `dial`. */
  data: Record<string, string>;
  /** The screen pop URL of the queue or campaign. */
  url: string | null;
  /** RFC 3339; null until the call is answered. */
  answeredAt: string | null;
}

export interface EndedCall extends Call {
  /** RFC 3339. */
  endedAt: string;
}

export interface AgentState {
  /** Null while nobody is logged in. */
  agent: string | null;
  state:
    | 'logged_out' | 'signed_out' | 'ready' | 'paused' | 'no_phone'
    | 'ringing' | 'preview' | 'dialling' | 'talking' | 'held' | 'consulting' | 'wrap_up';
}

export interface Events {
  state: AgentState;
  screenpop: Call;
  callanswered: Call;
  callended: EndedCall;
}

export interface Desktop {
  readonly frame: HTMLIFrameElement;
  /** Calls a number from the agent's phone. Resolves to the call ID, or rejects with the reason. */
  dial(number: string, data?: Record<string, string>): Promise<string>;
  /** Adds a listener, and returns the function that removes it. */
  on<Name extends keyof Events>(name: Name, listener: (event: Events[Name]) => void): () => void;
  /** Removes the frame, and with it the softphone. */
  destroy(): void;
}

/** Fills `container` with the desktop. `server` defaults to the origin that served this script. */
export function embed(container: Element, options?: { server?: string }): Desktop;
