// How the tests start Debian's Chromium. CHROMIUM names another one.

// What a person at a screen has of a browser, and a test pays for in every tab: two pages behind the address line and a process
// in reserve took half of the processor's time.
const unseen = ["WebUIOmniboxPopup", "WebUIOmniboxAimPopup", "WebUIOmniboxFullPopup", "SpareRendererForSitePerProcess"];
// The last --disable-features is the one that counts: it says again what playwright-core turns off for itself.
const playwright = [
  "AutoDeElevate", "AvoidUnnecessaryBeforeUnloadCheckSync", "BoundaryEventDispatchTracksNodeRemoval", "DestroyProfileOnBrowserClose", "DialMediaRouteProvider",
  "GlobalMediaControls", "HttpsUpgrades", "LensOverlay", "MediaRouter", "OptimizationHints", "PaintHolding", "RenderDocument", "ThirdPartyStoragePartitioning", "Translate",
];
// What must come is waited for, however busy the machine is with other tests: only what never comes ends here.
export const patience = Number(process.env.PATIENCE ?? 300_000);
// The seed of the random delays, if there are any.
export const delaySeed = process.env.DELAY || undefined;
export const how = {
  timeout: patience,
  executablePath: process.env.CHROMIUM ?? "/usr/bin/chromium-headless-shell",
  args: ["--no-sandbox", "--disable-gpu", `--disable-features=${[...playwright, ...unseen].join(",")}`],
};
