# An image with the portable program, root certificates and nothing else. Build it in the root of the repository:
#
#   docker build -t weir -f packaging/Dockerfile .
#
# The packages are built on Debian 12, so the image has the same SQLite and gives the same answers.
FROM debian:12 AS build
WORKDIR /source
# This layer is reused until the list of dependencies changes.
COPY packaging/install-deps.sh packaging/
RUN packaging/install-deps.sh --package
COPY . .
RUN packaging/build.sh --out /packages \
 && mkdir /archive \
 && tar -xzf /packages/weir-*.tar.gz -C /archive --strip-components=1

# packaging/build.sh also puts this stage into the archive, where it takes its files from the unpacked folder.
FROM scratch
COPY --from=build /archive/weir /usr/bin/weir
COPY --from=build /archive/ca-certificates.crt /etc/ssl/certs/
COPY --from=build /archive/LICENSE /usr/share/doc/weir/
COPY --from=build /archive/THIRD-PARTY /usr/share/doc/weir/
# An empty folder that belongs to the server's user: a new volume takes its owner from it.
COPY --chown=65532:65532 --from=build /archive/data /data
ENV WEIR_NODE_DATA_DIR=/data WEIR_HTTP_LISTEN=0.0.0.0:8080 TMPDIR=/data
USER 65532:65532
WORKDIR /data
VOLUME /data
EXPOSE 8080
STOPSIGNAL SIGTERM
ENTRYPOINT ["/usr/bin/weir"]
CMD ["serve"]
