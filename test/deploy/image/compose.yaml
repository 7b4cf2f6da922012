# The image with no settings, and nothing writable but its volume.
services:
  kafka:
    build: ../../..
    read_only: true
    volumes: ["data:/var/lib/kafka/data"]
volumes:
  data: {}
