// Each provider's own library signs the deliveries, and the server must store each of them once.
import assert from "node:assert/strict";
import { sign as signForGitHub } from "@octokit/webhooks-methods";
import "@shopify/shopify-api/adapters/node";
import { createSHA256HMAC } from "@shopify/shopify-api/runtime";
import { Webhook as Standard } from "standardwebhooks";
import Stripe from "stripe";
import { Webhook as Svix } from "svix";

const server = process.argv[2];
assert.ok(server, "usage: node test.js URL");
const secret = "whsec_dGhlIHNlY3JldCBvZiB0aGlzIHRlc3Qh"; // as in hooks.toml

const standardHeaders = (Library, family) => (id, body, seconds) => ({
  [`${family}-id`]: id,
  [`${family}-timestamp`]: String(seconds),
  [`${family}-signature`]: new Library(secret).sign(id, new Date(seconds * 1000), body),
});
const providers = {
  stripe: { id: "$.id", signsTime: true, sign: (id, payload, timestamp) => ({ "Stripe-Signature": Stripe.webhooks.generateTestHeaderString({ payload, secret, timestamp }) }) },
  standard: { id: "$._request.webhook_id", signsTime: true, sign: standardHeaders(Standard, "webhook") },
  svix: { id: "$._request.webhook_id", signsTime: true, sign: standardHeaders(Svix, "svix") },
  github: { id: "$._request.x_github_delivery", sign: async (id, body) => ({ "X-GitHub-Delivery": id, "X-Hub-Signature-256": await signForGitHub(secret, body) }) },
  shopify: { id: "$._request.x_shopify_webhook_id", sign: async (id, body) => ({ "X-Shopify-Webhook-Id": id, "X-Shopify-Hmac-Sha256": await createSHA256HMAC(secret, body) }) },
};

async function sql(body) {
  const response = await fetch(`${server}/v1/sql`, { method: "POST", body });
  assert.equal(response.status, 200, await response.clone().text());
  return (await response.json()).rows;
}

for (const [name, provider] of Object.entries(providers)) {
  await sql(`CREATE STREAM hook_${name} (delivery TEXT FROM '${provider.id}', note TEXT, DEDUP KEY (delivery) WITHIN 1h)`);
  const now = Math.floor(Date.now() / 1000);
  const bodyOf = (id) => JSON.stringify({ id, note: "Grüße, 世界 🎉" }, null, 2);
  const post = async (body, headers) => {
    const response = await fetch(`${server}/v1/hooks/${name}`, { method: "POST", body, headers: { "Content-Type": "application/json; charset=utf-8", ...headers } });
    await response.text();
    return response.status;
  };
  for (const [id, age] of [["a", 60], ["a", 0], ["b", 0]]) assert.equal(await post(bodyOf(id), await provider.sign(id, bodyOf(id), now - age)), 200, name);
  assert.equal(await post(bodyOf("c").replace("🎉", "!"), await provider.sign("c", bodyOf("c"), now)), 401, `${name}: changed`);
  assert.equal(await post(bodyOf("c"), {}), 401, `${name}: unsigned`);
  if (provider.signsTime) assert.equal(await post(bodyOf("c"), await provider.sign("c", bodyOf("c"), now - 600)), 401, `${name}: old`);
  assert.deepEqual(await sql(`SELECT delivery, note FROM hook_${name} ORDER BY 1`), [["a", "Grüße, 世界 🎉"], ["b", "Grüße, 世界 🎉"]]);
}
console.log(`${Object.keys(providers).length} libraries`);
