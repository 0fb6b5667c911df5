// Reports a visit when the visitor leaves the page: <script src="track.js" data-to="ADDRESS WITH THE PUBLIC KEY">.
{
  const to = document.currentScript.dataset.to;
  addEventListener("pagehide", () => {
    const id = crypto.getRandomValues(new Uint32Array(4)).join("-");
    navigator.sendBeacon(to, JSON.stringify({ id, ts: new Date(), url: location.origin + location.pathname }));
  });
}
