// Requests to the server, its streams of events, and the login. URLs are relative, because a proxy
// may add a prefix.

const ROLES = ["read", "write", "admin"];
const RECONNECT_MS = 1000;
// The server sends an event every second.
const SILENCE_MS = 6000;
// On a slow link the regions take longer, so the limit doubles until events arrive steadily.
const LONGEST_SILENCE_MS = 60000;
const STEADY_EVENTS = 10;
const REQUEST_TIMEOUT_MS = 40000;

export class ApiError extends Error {
  /**
   * @param {number} status 0: no response.
   * @param {Record<string, string>} details The member "error" of the response.
   */
  constructor(status, details) {
    super(details.message);
    this.status = status;
    this.code = details.code;
    this.details = details;
  }
}

export const session = {
  /** Whether the server has tokens. */
  login: false,
  name: "",
  /** Empty: not logged in. */
  role: "",
  /** The token is that of a user of the cluster, and not one of the server's file. */
  is_user: false,
  /** The server refused the cookie. */
  onExpired: () => {},
  /** The token's role has changed while the page was open. */
  onRoleChanged: () => {},
};

/** A user without a role sees its keys, but not the cluster. */
export const hasOnlyGrants = () => session.role === "user";

/**
 * A user may try to write, because the stores decide by its grants.
 * @param {string} role
 */
export const hasRole = (role) => (role === "write" && session.is_user)
  || ROLES.indexOf(session.role) >= ROLES.indexOf(role);

/**
 * Returns the JSON of the response, or null if it has none.
 * @param {string} method
 * @param {string} url
 * @param {object} [body] Bytes, or a value to send as JSON.
 * @param {Record<string, string>} [headers]
 * @param {{abort?: AbortController, parse?: (text: string) => any}} [more]
 * @returns {Promise<any>}
 */
export async function request(method, url, body, headers, more = {}) {
  const { abort = new AbortController(), parse = JSON.parse } = more;
  const timer = setTimeout(() => abort.abort(), REQUEST_TIMEOUT_MS);
  const isChange = method !== "GET" && !/\/preview(\?|$)|^(api\/session|query|db\/query)/.test(url);
  let response;
  let json;
  try {
    const payload = body instanceof Uint8Array ? body : JSON.stringify(body);
    response = await fetch(url, { method, body: payload, headers, signal: abort.signal });
    json = response.status === 204 ? null : parse(await response.text());
  } catch (error) {
    // A proxy's error page is not JSON, and says as little about the outcome as no response.
    const code = isChange ? "UNDETERMINED" : "UNAVAILABLE";
    throw new ApiError(0, { code, message: "the server did not answer" });
  } finally {
    clearTimeout(timer);
  }
  if (response.ok) return json;
  // The refusal of one login can arrive after the success of the next.
  const isLogin = method === "POST" && url === "api/session";
  if (response.status === 401 && session.role && !isLogin) session.onExpired();
  // The token may have a lower role by now.
  if (response.status === 403 && url !== "api/session") await loadSession().catch(() => {});
  throw new ApiError(response.status, { message: response.statusText, ...json.error });
}

/**
 * With a token, logs in.
 * @param {string} [token]
 */
export async function loadSession(token) {
  const answer = token === undefined
    ? await request("GET", "api/session")
    : await request("POST", "api/session", { token });
  const before = session.role;
  Object.assign(session, { is_user: false }, answer);
  if (before && before !== session.role) session.onRoleChanged();
}

/**
 * Follows a stream of events until the returned function is called. It reconnects, and pauses while
 * the tab is hidden: browsers allow only six connections to a server.
 * @param {string} url
 * @param {(data: any, isSnapshot: boolean) => void} onEvent
 * @param {() => void} [onLost]
 */
export function follow(url, onEvent, onLost = () => {}) {
  /** @type {EventSource | null} */
  let source = null;
  let timer = 0;
  let silenceMs = SILENCE_MS;
  let events = 0;
  const close = () => {
    clearTimeout(timer);
    if (source) source.close();
  };
  const fail = () => {
    close();
    timer = setTimeout(open, RECONNECT_MS);
    onLost();
  };
  const expectEvent = () => {
    clearTimeout(timer);
    if (++events > STEADY_EVENTS) silenceMs = SILENCE_MS;
    timer = setTimeout(() => {
      silenceMs = Math.min(2 * silenceMs, LONGEST_SILENCE_MS);
      fail();
    }, silenceMs);
  };
  function open() {
    close();
    if (document.hidden) return;
    events = 0;
    source = new EventSource(url);
    source.onerror = fail;
    for (const name of ["snapshot", "update"]) {
      source.addEventListener(name, (event) => {
        expectEvent();
        onEvent(JSON.parse(event.data), name === "snapshot");
      });
    }
    expectEvent();
  }
  document.addEventListener("visibilitychange", open);
  open();
  return () => {
    document.removeEventListener("visibilitychange", open);
    close();
  };
}
