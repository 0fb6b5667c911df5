"""Generated statements and histories, checked by twin runs. README.md describes the laws."""
