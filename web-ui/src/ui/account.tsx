// Logging in and out. The cookie is the server's: no script can read it.
import { useSignal } from "@preact/signals";
import { useEffect } from "preact/hooks";
import { parse } from "../base/json.ts";
import { base, path } from "../base/router.tsx";
import { say } from "../base/say.ts";
import { askToLogIn, headersOf, notResponding, problemOf, setApiKey, storeKey, text } from "../server/api.ts";
import { me } from "../server/me.ts";
import { forgetUser } from "../server/past.ts";
import { Icon } from "./icons.tsx";

const reloadMs = 5_000; // after this time, assume that the user has cancelled the reload to keep unsaved changes

// Returns why the key is refused, or "". The page stays locked until it reloads, because the reload would discard what the user
// has begun. If the server cannot store a login now, the key stays in this tab.
export async function logIn(key: string): Promise<string> {
  const { refusal, isStored } = await askToLogIn("/login", "POST", headersOf(key), async (response) => ({
    // The server also challenges a key that it knows, if that key can only send or is per customer.
    refusal: response.status === 401 || response.headers.has("WWW-Authenticate") ? await problemOf(response) : undefined,
    isStored: response.ok && !response.redirected,
  })).catch(() => ({ refusal: undefined, isStored: false }));
  if (refusal) return refusal.detail;
  if (isStored) {
    storeKey("");
    location.reload();
    await new Promise((resolve) => setTimeout(resolve, reloadMs));
  }
  setApiKey(key);
  return "";
}

export async function logOut() {
  try {
    if (me.peek()?.logged_in) await text("/login", { method: "DELETE" });
  } catch (e) {
    return say(`You are still logged in: ${(e as Error).message}`);
  }
  setApiKey("");
  forgetUser();
  location.replace(location.pathname); // the rest of the address can hold SQL or a filter
}

export function Account() {
  const caller = me.value;
  if (!caller) return null;
  return (
    <button
      type="button"
      class="button quiet square"
      onClick={logOut}
      aria-label="Log out"
      title={`Log out: ${caller.user ?? caller.name}, ${caller.role}`}
    >
      <Icon name="lock" />
    </button>
  );
}

export function SingleSignOn() {
  const isOffered = useSignal(false);
  const failed = useSignal("");
  const providerLogout = useSignal("");
  const read = async (response: Response) =>
    parse(await response.text()) as { single_sign_on?: boolean; signed_out?: boolean; url?: string; detail?: string };
  const begin = async () => {
    const asked = new URLSearchParams({ base, to: path.value + location.search });
    const answer = await askToLogIn(`/sso?${asked}`, "POST", {}, read).catch(() => undefined);
    if (!answer?.url) return void (failed.value = answer?.detail ?? notResponding);
    setApiKey("");
    location.assign(answer.url);
  };
  const offer = async () => {
    const ways = await askToLogIn("/login", "GET", {}, read);
    isOffered.value = ways.single_sign_on === true;
    if (location.hash === "#sign-on") {
      // the link on the page of a failed login
      history.replaceState(history.state, "", location.pathname + location.search);
      if (isOffered.value) await begin();
    } else if (ways.signed_out) providerLogout.value = (await askToLogIn("/sso", "DELETE", {}, read)).url ?? "";
  };
  useEffect(() => void offer().catch(() => undefined), []);
  if (!isOffered.value) return null;
  return (
    <>
      <button type="button" class="button" onClick={begin}>
        Log in with single sign-on
      </button>
      {providerLogout.value && <a href={providerLogout.value}>Also log out at the provider</a>}
      {failed.value && (
        <p class="status err" role="alert">
          {failed.value}
        </p>
      )}
    </>
  );
}
