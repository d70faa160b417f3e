# Builds an image with a shell, which event handlers need. Replace VERSION with your version of serf.
FROM debian:stable-slim
COPY --from=serf:VERSION /usr/bin/serf /usr/bin/serf
RUN install -d /etc/serf && install -d -o 65532 -g 65532 /var/lib/serf /run/serf
USER 65532:65532
STOPSIGNAL SIGINT
ENTRYPOINT ["/usr/bin/serf"]
CMD ["agent", "-config-dir=/etc/serf"]
