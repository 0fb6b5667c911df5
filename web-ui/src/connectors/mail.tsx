// The dialog that writes the URL of a mail server. The page never asks for the password, and cannot add the connection.
import { Link } from "../base/router.tsx";
import { AddConnection } from "../ui/add-connection.tsx";
import { Copy } from "../ui/copy.tsx";
import { Dialog } from "../ui/dialog.tsx";
import { Field, Select, useFields } from "../ui/form.tsx";

const ports = [
  ["587", "587 (STARTTLS)"],
  ["465", "465 (TLS)"],
  ["25", "25 (a relay)"],
] as const;

const encoded = (text: string) => encodeURIComponent(text).replaceAll("%40", "@");

export function MailDialog({ close }: { close: () => void }) {
  const field = useFields();
  const port = field("port");
  const to = field("to")
    .split(/[\s,;]+/)
    .filter(Boolean);
  const login = field("user") && `${encodeURIComponent(field("user"))}:PASSWORD@`;
  const server = `${port === "465" ? "smtps" : "smtp"}://${login}${field("host")}:${port}`;
  const url = `${server}?from=${encoded(field("from"))}&to=${to.map(encoded).join(",")}`;
  return (
    <Dialog title="Add a mail server" onClose={close} class="roomy">
      <form class="form" onInput={(e) => field.read(e.currentTarget)} onSubmit={(e) => e.preventDefault()}>
        <div class="fields">
          <Field label="Server" name="host" placeholder="smtp.example.com" />
          <Select label="Port" name="port" of={ports} />
          <Field label="User" name="user" placeholder="no login" />
        </div>
        <div class="fields">
          <Field label="From" name="from" placeholder="weir@example.com" />
          <Field label="To" name="to" placeholder="ann@example.com, bob@example.com" />
        </div>
        <AddConnection name="mail" about="the connection" />
        {field("host") && field("from") && to.length > 0 ? (
          <p class="snippet">
            <code class="spring">{url}</code>
            <Copy text={url} label="Copy URL" />
          </p>
        ) : (
          <p class="dim">Enter the server and the addresses to get the URL.</p>
        )}
        <p class="dim">
          {login && "Replace PASSWORD with yours, percent-encoded. "}Alerts can then <Link to="/manual/alerts#mail">send mail</Link> to
          these recipients.
        </p>
      </form>
    </Dialog>
  );
}
