import{b as c}from"./shared-64.js";import{k as u}from"./shared-36.js";import"./shared-9.js";import{u as a}from"./shared-8.js";import{l as p,v as d}from"./shared-1.js";import{c as t}from"./shared-2.js";var m={js:`import { randomUUID } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";

const url = "http://127.0.0.1:8080/v1/streams/orders/events";
const batchSize = 500;

async function sendBatch(events) {
  const body = JSON.stringify(events);
  const headers = { "Content-Type": "application/json", "Idempotency-Key": randomUUID() };
  if (process.env.WEIR_API_KEY) headers.Authorization = \`Bearer \${process.env.WEIR_API_KEY}\`;
  for (let attempt = 0; ; attempt++) {
    let response, text;
    try {
      response = await fetch(url, { method: "POST", headers, body, signal: AbortSignal.timeout(30_000) });
      text = await response.text();
    } catch (error) {
      [response, text] = [undefined, String(error.cause ?? error)];
    }
    if (response?.ok) return JSON.parse(text);
    const wait = response?.headers.get("Retry-After");
    const mayRetry = !response || wait || response.status >= 500 || [408, 429].includes(response.status);
    if (!mayRetry || attempt === 9) throw new Error(\`sending failed: \${text}\`);
    await sleep(1000 * (Number(wait) || Math.min(0.2 * 2 ** attempt, 30)));
  }
}

async function send(events) {
  for (let start = 0; start < events.length; start += batchSize) {
    const result = await sendBatch(events.slice(start, start + batchSize));
    console.log(\`\${result.accepted} stored, \${result.duplicates} duplicates, \${result.rejected} rejected\`);
    for (const error of result.errors) console.error(\`event \${start + error.index}: \${error.message}\`);
  }
}

function exampleEvent() {
  return {"event_id": randomUUID(), "timestamp": new Date().toISOString(), "total": 12.5};
}

const examples = 3;
await send(Array.from({ length: examples }, exampleEvent));
`,python:`import http.client
import json
import os
import sys
import time
import urllib.error
import urllib.request
import uuid

URL = "http://127.0.0.1:8080/v1/streams/orders/events"
BATCH_SIZE = 500

def send_batch(events):
    headers = {"Content-Type": "application/json", "Idempotency-Key": str(uuid.uuid4())}
    if os.environ.get("WEIR_API_KEY"):
        headers["Authorization"] = "Bearer " + os.environ["WEIR_API_KEY"]
    request = urllib.request.Request(URL, json.dumps(events).encode(), headers)
    for attempt in range(10):
        try:
            with urllib.request.urlopen(request, timeout=30) as response:
                return json.load(response)
        except urllib.error.HTTPError as error:
            failure, wait = error.read().decode(), error.headers.get("Retry-After", "")
            if not (wait or error.code >= 500 or error.code in (408, 429)):
                break
        except (OSError, http.client.HTTPException) as error:
            failure, wait = error, ""
        time.sleep(int(wait) if wait.isdigit() else min(0.2 * 2**attempt, 30))
    raise RuntimeError(f"sending failed: {failure}")

def send(events):
    for start in range(0, len(events), BATCH_SIZE):
        result = send_batch(events[start:start + BATCH_SIZE])
        print("{accepted} stored, {duplicates} duplicates, {rejected} rejected".format(**result))
        for error in result["errors"]:
            print(f"event {start + error['index']}: {error['message']}", file=sys.stderr)

def example_event():
    return {"event_id": str(uuid.uuid4()), "timestamp": int(time.time() * 1000), "total": 12.5}

examples = 3
send([example_event() for _ in range(examples)])
`,go:`package main

import (
	"bytes"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"math"
	"net/http"
	"os"
	"strconv"
	"time"
)

const url = "http://127.0.0.1:8080/v1/streams/orders/events"
const batchSize = 500

var client = http.Client{Timeout: 30 * time.Second}

type result struct {
	Accepted, Duplicates, Rejected int
	Errors                         []struct {
		Index   int
		Message string
	}
}

func newID() string {
	var id [16]byte
	if _, err := rand.Read(id[:]); err != nil {
		panic(err)
	}
	return fmt.Sprintf("%x", id)
}

func sendBatch(events []any) (r result, err error) {
	body, err := json.Marshal(events)
	if err != nil {
		return r, err
	}
	batchID := newID()
	for attempt := 0; attempt < 10; attempt++ {
		request, _ := http.NewRequest("POST", url, bytes.NewReader(body))
		request.Header.Set("Content-Type", "application/json")
		request.Header.Set("Idempotency-Key", batchID)
		if key := os.Getenv("WEIR_API_KEY"); key != "" {
			request.Header.Set("Authorization", "Bearer "+key)
		}
		wait := math.Min(0.2*math.Pow(2, float64(attempt)), 30)
		var response *http.Response
		var text []byte
		if response, err = client.Do(request); err == nil {
			text, err = io.ReadAll(response.Body)
			response.Body.Close()
		}
		if err == nil {
			status := response.StatusCode
			if status == 200 {
				err = json.Unmarshal(text, &r)
				return r, err
			}
			err = fmt.Errorf("%s", text)
			if seconds, absent := strconv.Atoi(response.Header.Get("Retry-After")); absent == nil {
				wait = float64(seconds)
			} else if status < 500 && status != 408 && status != 429 {
				break
			}
		}
		time.Sleep(time.Duration(wait * float64(time.Second)))
	}
	return r, fmt.Errorf("sending failed: %w", err)
}

func send(events []any) error {
	for start := 0; start < len(events); start += batchSize {
		batch := events[start:]
		if len(batch) > batchSize {
			batch = batch[:batchSize]
		}
		r, err := sendBatch(batch)
		if err != nil {
			return err
		}
		fmt.Printf("%d stored, %d duplicates, %d rejected\\n", r.Accepted, r.Duplicates, r.Rejected)
		for _, e := range r.Errors {
			log.Printf("event %d: %s", start+e.Index, e.Message)
		}
	}
	return nil
}

func exampleEvent() any {
	return map[string]any{"event_id": newID(), "timestamp": time.Now(), "total": 12.5}
}

func main() {
	const examples = 3
	events := make([]any, examples)
	for i := range events {
		events[i] = exampleEvent()
	}
	if err := send(events); err != nil {
		log.Fatal(err)
	}
}
`};var i={id:"\0id",time:"\0time"},l={js:{run:"node send.mjs",id:"randomUUID()",time:"new Date().toISOString()",object:"",yes:"true",none:"null"},python:{run:"python3 send.py",id:"str(uuid.uuid4())",time:"int(time.time() * 1000)",object:"",yes:"True",none:"None"},go:{run:"go run send.go",id:"newID()",time:"time.Now()",object:"map[string]any",yes:"true",none:"nil"}};function f(n,r){let e=l[r];return n===i.id?e.id:n===i.time?e.time:n===!0?e.yes:n===null?e.none:typeof n!="object"?JSON.stringify(n):`${e.object}{${Object.entries(n).map(([s,o])=>`${JSON.stringify(s)}: ${f(o,r)}`).join(", ")}}`}function A({path:n,example:r}){let e=p("js"),s=m[e.value].replace("http://127.0.0.1:8080/v1/streams/orders/events",()=>a+n).replace(/(?<=return ).*"event_id".*\}/,()=>f(r(i),e.value));return t("section",{class:"panel programs","aria-label":"Send from a program"},t("div",{class:"panel-head"},t("h2",null,"Send from a program"),t(c,{name:"Language",of:[["js","JavaScript"],["python","Python"],["go","Go"]],now:e.value,set:o=>e.value=o}),t("span",{class:"spring"}),t(u,{text:s,label:"Copy the program"})),t("div",{class:"pad stack"},t("p",{class:"dim"},"It sends in batches, retries, and stores nothing twice. It needs no library, and takes an API key from ",t("code",null,"WEIR_API_KEY"),". Run it with ",t("code",null,l[e.value].run),". See ",t(d,{to:"/manual/programs"},"how it works"),", and the"," ",t("a",{href:`${a}/openapi.json`},"OpenAPI description"),"."),t("pre",{tabIndex:0,role:"region","aria-label":"The program"},s)))}export{A as Programs};
