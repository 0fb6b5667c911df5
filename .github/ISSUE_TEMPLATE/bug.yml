name: Bug report
description: A wrong answer, lost data, a crash, or anything else that differs from the manual.
body:
  - type: markdown
    attributes:
      value: Everybody can read this report, so leave out keys and personal data. Report a vulnerability in the Security tab instead.
  - type: textarea
    id: steps
    attributes:
      label: What did you do?
      description: Give the statements, the commands and a few events. A file that fails in `weir test` is ideal.
    validations:
      required: true
  - type: textarea
    id: result
    attributes:
      label: What happened, and what did you expect?
    validations:
      required: true
  - type: input
    id: version
    attributes:
      label: Version
      description: The output of `weir version`, and the name and version of your client.
    validations:
      required: true
  - type: textarea
    id: status
    attributes:
      label: Status and log
      description: The output of `weir status`, and what the server logged at that time.
      render: text
