// Requests to the JSON API that `asterctl web` serves.

/** Not a cookie, which the browser would also send to every other port of 127.0.0.1. */
const TOKEN = "asterism-token";

/** A read on a dead connection must end before it can be repeated. */
const READ_TIMEOUT_MS = 60_000;

class ApiError extends Error {
  /** `status` is 0 if there was no response. */
  constructor(status, message) {
    super(message);
    this.status = status;
  }
}

/** Exchanges the URL's one-time token for the API's token. If it is refused, an earlier session continues. */
export async function signIn() {
  const token = location.hash.match(/^#token=([\w-]*)/)?.[1];
  if (token === undefined) return;
  history.replaceState(null, "", "#/");
  const response = await fetch("/session", { method: "POST", body: token }).catch(() => null);
  if (response?.ok) localStorage.setItem(TOKEN, await response.text());
}

/** Returns the response's document as `data`, with its `status` and `etag`. Throws an `ApiError`. */
export async function request({ method = "GET", path, query = {}, headers = {}, body }) {
  const url = new URL(`/v1/${path}`, location.origin);
  for (const [name, value] of Object.entries(query)) url.searchParams.set(name, value);
  const response = await fetch(url, {
    method,
    signal: method === "GET" ? AbortSignal.timeout(READ_TIMEOUT_MS) : null,
    cache: "no-store",
    headers: {
      authorization: `Bearer ${localStorage.getItem(TOKEN)}`,
      ...(body && { "content-type": "application/json" }),
      ...headers,
    },
    body: body && JSON.stringify(body),
  }).catch(() => {
    throw new ApiError(0, "`asterctl web` does not answer. Start it again, and open the URL that it prints.");
  });
  const data = await response.json().catch(() => null);
  if (!response.ok || !data) throw new ApiError(response.status, data?.detail ?? `HTTP ${response.status}`);
  return { data, status: response.status, etag: response.headers.get("etag") };
}

const escape = (name) => name.split("/").map(encodeURIComponent).join("/");
export const networkPath = (name) => `networks/${encodeURIComponent(name)}`;
export const hostPath = (name) => `hosts/${escape(name)}`;
